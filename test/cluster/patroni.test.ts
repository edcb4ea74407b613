// The guide's PostgreSQL stack goes through a life under a writing client, and is restored on one server. Each test continues from the
// previous one. The longest gaps between writes are printed for docs/guides/replicated-database.md.

import { afterAll, beforeAll, test as always, expect } from '@jest/globals';
import { until } from '../support/engine.ts';
import { prepareExample, pythonCommand, WritingClient } from '../support/patroni.ts';
import { Bucket, enableRecovery, mustRunLong } from '../support/recovery-site.ts';
import { type SshHost, type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';
import { canRunSystemd } from '../support/systemd-machine.ts';

const test = canRunSystemd ? always : always.skip;
const limitMs = 900_000;
let hosts: SshHosts;
let bucket: Bucket;
let client: WritingClient;
/** The servers of the swarm that have power. */
let servers: readonly SshHost[];
let lost: { readonly host: SshHost; readonly volumes: readonly string[] };

const must = (script: string): Promise<string> =>
  mustRunLong(hosts.laptop, `set -e; { ${script}; } 2>&1`);

interface Container {
  readonly host: SshHost;
  readonly id: string;
  readonly slot: string;
}

async function containersOf(service: string): Promise<readonly Container[]> {
  const list = ['docker', 'ps', `--filter=name=pg_${service}[.]`, '--format={{.ID}} {{.Names}}'];
  const all = await Promise.all(
    servers.map(async (host) =>
      [...(await host.must(...list)).matchAll(/^(\w+) \w+\.(\d)/gm)].map(
        ([, id = '', slot = '']) => ({ host, id, slot }),
      ),
    ),
  );
  return all.flat();
}

const exec = ({ host, id }: Container, ...argv: readonly string[]): Promise<string> =>
  host.must('docker', 'exec', id, ...argv);
const sql = (member: Container, query: string): Promise<string> =>
  exec(member, 'psql', '-h', '/tmp', '-Atc', query);

async function primary(): Promise<Container> {
  for (const member of await containersOf('db'))
    if ((await sql(member, 'select pg_is_in_recovery()')) === 'f') return member;
  throw new Error('no member is the primary');
}

async function missingOn(member: Container, writes: readonly number[]): Promise<readonly number[]> {
  const stored = new Set((await sql(member, 'select n from writes')).split('\n').map(Number));
  return writes.filter((n) => !stored.has(n));
}

/** Waits until the primary has two replicas, one of them synchronous, and no update is running. */
async function untilWhole(): Promise<void> {
  const query = "select string_agg(sync_state, ' ' order by sync_state) from pg_stat_replication";
  const states =
    "docker service inspect pg_db pg_etcd -f '{{with .UpdateStatus}}{{.State}}{{end}}'";
  const isWhole = async (): Promise<boolean> =>
    (await sql(await primary(), query)) === 'async sync' &&
    (await mustRunLong(hosts.laptop, 'docker service ls')).match(/ 3\/3 /g)?.length ===
      (servers.length === 3 ? 3 : 2) &&
    !/updating|started/.test(await mustRunLong(hosts.laptop, states));
  await until(() => isWhole().catch(() => false), 300_000, 'three members of each cluster');
}

/** Runs a step under the client. No acknowledged write may be lost, and each cluster must keep two members. */
async function survives(name: string, step: () => Promise<unknown>): Promise<void> {
  const { gapS, fewest } = await client.during(step);
  process.stderr.write(`longest gap between writes, ${name}: ${gapS} s\n`);
  const writes = [...client.acknowledged];
  expect(await missingOn(await primary(), writes)).toEqual([]);
  expect(fewest.db).toBeGreaterThanOrEqual(2);
  expect(fewest.etcd).toBeGreaterThanOrEqual(2);
}

const versions = async (): Promise<readonly string[]> =>
  Promise.all(
    [...(await containersOf('db')), ...(await containersOf('etcd'))].map((member) =>
      exec(member, 'sh', '-c', 'echo "${VERSION:-1}"'),
    ),
  );

beforeAll(async () => {
  hosts = await startSshHosts(5, true);
  servers = hosts.all.slice(0, 3);
  bucket = new Bucket(hosts);
  await Promise.all([bucket.start(), prepareExample(hosts)]);
  await must('natswarm node add --init --manager root@s1 root@s2 root@s3');
  for (const host of servers)
    await mustRunLong(
      host,
      'systemctl add-wants machine.target ssh.service docker.service natswarm.service',
    );
}, limitMs);

afterAll(async () => {
  await client?.stop();
  await bucket?.stop();
  await hosts?.down();
});

test(
  'the first start puts one member of each cluster on each server',
  async () => {
    const output = await must(`for name in superuser replication; do
        echo $name-1 | docker secret create $name-password -
      done; natswarm deploy`);
    expect(output).not.toContain('Warning');
    await untilWhole();
    for (const service of ['db', 'etcd'])
      expect((await containersOf(service)).map(({ host }) => host.name)).toEqual([
        's1',
        's2',
        's3',
      ]);
    await sql(
      await primary(),
      "create role app login password 'app'; create table writes (n int); grant insert on writes to app",
    );
    client = new WritingClient(
      hosts,
      hosts.all.slice(0, 3).map(({ ip }) => ip),
    );
    await client.untilWritten();
  },
  limitMs,
);

test('a new database knows the case of all letters', async () => {
  expect(await sql(await primary(), "select 'Émile' ilike 'é%', upper('é')")).toBe('t|É');
});

test('its files have the owner that Debian has chosen for images without fixed IDs, so their volumes stay readable', async () => {
  expect(await exec(await primary(), 'stat', '-c', '%u:%g', '/data/postgres')).toBe('102:104');
});

test('a parallel join can use more than 64 MB of shared memory', async () => {
  const member = await primary();
  const rows = "select n, repeat('x', 1000) || n as text from generate_series(1, 100000) n";
  await sql(member, `create unlogged table wide as ${rows}; analyze wide`);
  const plan = await sql(
    member,
    `set work_mem = '256MB'; set parallel_setup_cost = 0; set enable_mergejoin = off;
    explain analyze select count(*) from wide a join wide b using (text)`,
  );
  await sql(member, 'drop table wide');
  expect(Number(/Parallel Hash {2}.*\n.*Memory Usage: (\d+)kB/.exec(plan)?.[1])).toBeGreaterThan(
    65_536,
  );
});

test('a new HAProxy sends its first connections only to the primary', async () => {
  // this container is on the cluster's network, and has nothing on HAProxy's port
  const [member] = (await containersOf('etcd')) as [Container];
  expect(await exec(member, ...pythonCommand('first-connections'))).toBe('primary');
});

test('edit-config opens an editor, and applies the change', async () => {
  const member = await primary();
  await exec(member, ...pythonCommand('edit-config'), 'master_start_timeout: 299');
  expect(await exec(member, 'patronictl', 'show-config')).toContain('master_start_timeout: 299');
});

test('commits continue with one copy while both replicas are down', async () => {
  const member = await primary();
  const replicas = (await containersOf('db')).filter(({ id }) => id !== member.id);
  for (const replica of replicas) {
    // Patroni would start it again
    await replica.host.must('docker', 'kill', '--signal=STOP', replica.id);
    await exec(replica, 'pg_ctl', 'stop', '--no-wait', '--pgdata=/data/postgres');
  }
  const isAlone = async (): Promise<boolean> =>
    (await sql(member, 'select count(*) from pg_stat_replication')) === '0';
  await until(isAlone, 20_000, 'the replicas to stop');
  await client.untilWritten();
  expect(await isAlone()).toBe(true);
  for (const { host, id } of replicas) await host.must('docker', 'kill', '--signal=CONT', id);
  await untilWhole();
});

test(
  'an image change reaches all members',
  async () => {
    await survives('image change', () => must('echo ENV VERSION=2 >>Dockerfile; natswarm deploy'));
    expect(await versions()).toEqual(Array(6).fill('2'));
  },
  limitMs,
);

test(
  'a rollback reaches all members',
  async () => {
    await survives('rollback', () => must('natswarm release rollback pg'));
    expect(await versions()).toEqual(Array(6).fill('1'));
  },
  limitMs,
);

test(
  'a new password reaches all members',
  async () => {
    const passwords = async (): Promise<readonly string[]> =>
      Promise.all(
        (await containersOf('db')).map((one) =>
          exec(one, 'cat', '/run/secrets/superuser-password'),
        ),
      );
    await survives('secret update', async () => {
      await sql(await primary(), "alter role postgres password 'superuser-2'");
      await must('echo superuser-2 | natswarm secret update superuser-password -');
      await untilWhole();
    });
    expect(await passwords()).toEqual(Array(3).fill('superuser-2'));
  },
  limitMs,
);

test(
  'a backup freezes one member at a time',
  async () => {
    const since = `--since=${Date.now() / 1_000}`;
    await survives('backup', () => enableRecovery(hosts, bucket));
    const flags = [since, '--until=0s', '--filter=event=pause', '--filter=event=unpause'];
    const lists = await Promise.all(
      servers.map((host) =>
        host.must('docker', 'events', ...flags, '--format={{.TimeNano}} {{.Action}}'),
      ),
    );
    const actions = lists.flatMap((list) => list.split('\n')).toSorted();
    expect(actions.map((line) => line.split(' ')[1]).join(' ')).toBe(
      'pause unpause pause unpause pause unpause',
    );
    await bucket.cheapenKeys();
  },
  limitMs,
);

test(
  'all servers reboot',
  async () => {
    await survives('reboot', async () =>
      expect(await must('natswarm node reboot --all')).toContain('Rebooted 3 nodes'),
    );
    await untilWhole();
  },
  limitMs,
);

test(
  'the primary’s server loses its power',
  async () => {
    const { host, slot } = await primary();
    const etcd = (await containersOf('etcd')).find((one) => one.host === host);
    lost = { host, volumes: [`pg_db-${slot}`, `pg_etcd-${etcd?.slot}`] };
    servers = servers.filter((one) => one !== host);
    await survives('power loss', () => host.stop());
    await must(`natswarm node add --init root@${servers[0]?.name}`);
  },
  limitMs,
);

test(
  'meanwhile, a backup runs, and a deploy leaves the remaining members alone',
  async () => {
    const before = await containersOf('db');
    await must(`natswarm volume backup pg_db-${before[0]?.slot}`);
    const reason = `pg_db.${lost.volumes[0]?.at(-1)} is down with node ${lost.host.name}`;
    expect(await must('! natswarm deploy --timeout 40s --rollback-on-failure')).toContain(reason);
    expect(await containersOf('db')).toEqual(before);
    expect(await must('docker service ps --no-trunc pg_db; natswarm doctor || true')).toMatch(
      /volume release .*volume restore[^]*2 of 3 members are up/,
    );
  },
  limitMs,
);

test(
  'a new server replaces the lost one',
  async () => {
    const { host, volumes } = lost;
    await survives('replacement', async () => {
      await must(`docker node demote ${host.name}
        until docker node rm --force ${host.name}; do sleep 1; done
        natswarm node add --manager root@s4
        for volume in ${volumes.join(' ')}; do natswarm volume release --force $volume; done`);
      servers = [...servers, hosts.host(4)];
      await untilWhole();
    });
    for (const service of ['db', 'etcd'])
      expect((await containersOf(service)).map((one) => one.host)).toEqual(servers);
    for (const volume of volumes) await must(`natswarm volume backup ${volume} --new-history`);
  },
  limitMs,
);

test(
  'a restore on one server has the newest snapshot’s writes, although the others precede a failover',
  async () => {
    await must('natswarm recovery backup');
    await client.untilWritten();
    const old = await primary();
    const next = await sql(
      old,
      "select application_name from pg_stat_replication where sync_state = 'sync'",
    );
    await exec(
      old,
      'patronictl',
      'switchover',
      '--force',
      `--candidate=${next}`,
      `--leader=db-${old.slot}`,
    );
    await client.untilWritten();
    const saved = [...client.acknowledged];
    await must(`natswarm volume backup pg_${next}`);
    await client.stop();
    await Promise.all(servers.map((host) => host.stop()));
    servers = [hosts.host(5)];
    await must('natswarm recovery restore --force recovery.json root@s5');
    await untilWhole();
    const [member] = (await containersOf('postgres')) as [Container];
    const url = 'postgres://app:app@postgres/postgres';
    await exec(member, 'psql', url, '-c', 'insert into writes values (-1)');
    for (const one of await containersOf('db'))
      await until(
        async () => (await missingOn(one, [...saved, -1])).length === 0,
        20_000,
        `all writes on db-${one.slot}`,
      );
  },
  limitMs,
);
