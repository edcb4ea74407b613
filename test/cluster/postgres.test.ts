// PostgreSQL from Debian's packages, under continuous writes: no acknowledged row is ever lost.

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { buildDatabase, postgres, postgresBin } from '../support/databases.ts';
import { type CommandResult, SLEEP, until } from '../support/engine.ts';
import type { Host, Hosts } from '../support/hosts.ts';
import { createOn } from '../support/images.ts';
import { containerOf, said, untilManagers } from '../support/swarm-hosts.ts';
import {
  dataDirOf,
  homeHost,
  mustRun,
  powerOn,
  shellIn,
  threeManagers,
} from '../support/volumes.ts';

const bin = postgresBin();
const weed = join(
  process.env['NATSWARM_BIN'] ?? '/usr/local/lib/natswarm/bin',
  '../seaweedfs/bin/weed',
);
const data = postgres().dataDir;
const dump = `${bin}/pg_basebackup -h /tmp -U postgres -D - -Ft -X fetch -c fast`;

let hosts: Hosts;
/** The database's node, and another one. */
let home: Host;
let via: Host;
const acknowledged: number[] = [];
const writing = new AbortController();
let writer: Promise<void> | undefined;

const sql = (query: string): Promise<CommandResult> =>
  hosts.outside(['timeout', '3', `${bin}/psql`, '-h', via.ip, '-U', 'postgres', '-Atc', query]);

async function write(): Promise<void> {
  for (let n = 1; !writing.signal.aborted; n++, await sleep(100))
    if ((await sql(`create table if not exists t (n int); insert into t values (${n})`)).code === 0)
      acknowledged.push(n);
}

/** Waits for new writes, and returns the rows that are gone. */
async function lostRows(expected?: readonly number[]): Promise<readonly number[]> {
  const count = acknowledged.length;
  await until(() => acknowledged.length > count + 5, 20_000, 'writes');
  const wanted = expected ?? [...acknowledged];
  const rows = new Set((await sql('select n from t')).stdout.split('\n').map(Number));
  return wanted.filter((n) => !rows.has(n));
}

/** Where the official images have their volume and their data. */
const layouts = {
  shop: { volume: data, PGDATA: data },
  shop18: { volume: '/var/lib/postgresql', PGDATA: '/var/lib/postgresql/18/docker' },
} as const;

async function deploy(version: number, stack: keyof typeof layouts = 'shop'): Promise<void> {
  const file = join(via.dir, 'compose.yaml');
  const { volume, PGDATA } = layouts[stack];
  const db = {
    image: `database:${version}`,
    ports: ['5432:5432'],
    environment: { PGDATA },
    volumes: [`data:${volume}`],
  };
  await writeFile(file, JSON.stringify({ services: { db }, volumes: { data: {} } }));
  await mustRun(via, 'deploy', stack, '--resolve-image=never', '--file', file);
}

beforeAll(async () => {
  hosts = await threeManagers();
  via = hosts.host(1);
  await buildDatabase(via.engine, postgres(), 'database:1', 'database:2');
  await deploy(1);
  home = await homeHost(hosts, via, 'shop_data');
  via = hosts.all.find((host) => host !== home)!;
  // the scheduler would choose any other node
  await createOn(via, home, 'filler', '--replicas=3', SLEEP);
  writer = write();
  await lostRows();
}, 300_000);
afterAll(async () => {
  writing.abort();
  await writer;
  await hosts?.down();
});

const untilStranded = (): Promise<void> =>
  until(
    async () =>
      said(await via.docker('service', 'ps', '--no-trunc', 'shop_db')).includes(
        `volume shop_data is on node ${home.name}, which is down`,
      ),
    20_000,
    'the reason',
  );

test.each<[string, () => Promise<unknown>]>([
  [
    'a network outage, which the container survives',
    async () => {
      const container = await containerOf(home, 'shop_db');
      await hosts.cut(home);
      await Promise.all([sleep(6_000), untilStranded()]);
      await hosts.heal();
      await untilManagers(hosts.all);
      await lostRows();
      expect(await containerOf(home, 'shop_db')).toBe(container);
    },
  ],
  [
    'a reboot',
    () =>
      home
        .powerOff()
        .then(untilStranded)
        .then(() => powerOn(hosts, home)),
  ],
  ['a new image', () => deploy(2)],
  ['a crash', async () => home.engine.mustDocker('kill', await containerOf(home, 'shop_db'))],
  ['a rebalance', async () => expect(await mustRun(via, 'rebalance')).not.toContain('shop_db')],
  [
    'stack rm and deploy',
    async () => {
      await via.mustDocker('stack', 'rm', '--detach=false', 'shop');
      await deploy(2);
    },
  ],
  [
    'a move',
    () => {
      home = hosts.all.find((host) => host !== home && host !== via)!;
      return mustRun(via, 'volume', 'move', 'shop_data', '--to', home.name);
    },
  ],
])('%s', async (_, event) => {
  await event();
  expect(await lostRows()).toEqual([]);
  expect((await homeHost(hosts, via, 'shop_data')).name).toBe(home.name);
});

test('after its node is destroyed, a restore from S3 returns every row of the last backup', async () => {
  const env = { AWS_ACCESS_KEY_ID: 'backup', AWS_SECRET_ACCESS_KEY: 'storage-key' };
  const server = [
    'server',
    '-s3',
    `-ip=${via.ip}`,
    `-dir=${via.dir}`,
    '-master.volumeSizeLimitMB=64',
    '-volume.max=50',
    '-master.telemetry=false',
  ];
  // it ends with its host
  void via.exec([weed, ...server], { env, timeoutMs: 600_000 }).catch(() => undefined);
  await via.allow(8333);
  await until(
    async () => (await via.net(['curl', '-s', `http://${via.ip}:8333`])).code === 0,
    30_000,
    'S3',
  );
  const settings = {
    ...env,
    RESTIC_REPOSITORY: `s3:http://${via.ip}:8333/backups`,
    RESTIC_PASSWORD: 'repository-key',
  };
  await writeFile(
    join(via.dir, 'restic'),
    Object.entries(settings)
      .map((entry) => entry.join('='))
      .join('\n'),
  );
  await via.mustDocker('secret', 'create', 'restic', join(via.dir, 'restic'));

  const saved = [...acknowledged];
  await mustRun(via, 'volume', 'backup', 'shop_data', '--secret=restic', '--dump-tar', dump);
  await home.powerOff();
  await untilStranded();
  await mustRun(via, 'volume', 'restore', 'shop_data', '--to', via.name);
  expect(await lostRows(saved)).toEqual([]);
  expect(hosts.all.map(({ daemon }) => daemon.log()).join()).not.toMatch(
    /repository-key|storage-key/,
  );
});

test('with the layout of postgres:18, a restore on another node returns every row too', async () => {
  await powerOn(hosts, home);
  await via.mustDocker('stack', 'rm', '--detach=false', 'shop');
  acknowledged.length = 0;
  await deploy(2, 'shop18');
  await lostRows();
  const saved = [...acknowledged];
  await mustRun(via, 'volume', 'backup', 'shop18_data', '--secret=restic', '--dump-tar', dump);
  const old = await homeHost(hosts, via, 'shop18_data');
  const other = hosts.all.find((host) => host !== old)!;
  await mustRun(via, 'volume', 'restore', 'shop18_data', '--overwrite', '--to', other.name);
  expect(await lostRows(saved)).toEqual([]);
  expect(await shellIn(dataDirOf(other, 'shop18_data'), 'ls 18/docker/PG_VERSION')).not.toBe('');
});
