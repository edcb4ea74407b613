// A volume of Docker's own swarm mode moves to natswarm with its node, and from there to another one.

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { CsiStorage } from '../support/csi-plugin.ts';
import { SLEEP, until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { mustMigrate, switchNode } from '../support/migrate.ts';

let hosts: Hosts;
let [manager, worker] = [] as unknown as [Host, Host];
let storage: CsiStorage;

beforeAll(async () => {
  hosts = await startHosts(2);
  [manager, worker] = hosts.all as [Host, Host];
  storage = new CsiStorage(join(hosts.dir, 'storage'));
  await hosts.loadImage();
  for (const { engine, name } of hosts.all) await storage.install(engine, name);
  const { engine } = manager;
  await engine.mustDocker('swarm', 'init', '--advertise-addr', manager.ip);
  const token = await engine.mustDocker('swarm', 'join-token', '--quiet', 'worker');
  await worker.engine.mustDocker('swarm', 'join', '--token', token, `${manager.ip}:2377`);
  await engine.mustDocker(...'volume create --driver csi:latest --type mount disk'.split(' '));
  await engine.mustDocker(
    ...'service create --quiet --detach --no-resolve-image --stop-grace-period 1s'.split(' '),
    ...'--name writer --constraint node.role==manager --env TASK={{.Task.ID}}'.split(' '),
    ...`--mount type=cluster,source=disk,target=/disk ${SLEEP} sh -c`.split(' '),
    'while :; do echo $TASK >>/disk/log; sleep 0.1; done',
  );
});
afterAll(async () => {
  await hosts?.down();
});

const lines = async (): Promise<readonly string[]> =>
  (await readFile(join(storage.dir, 'volumes', 'disk', 'log'), 'utf8').catch(() => ''))
    .split('\n')
    .filter(Boolean);
const untilOther = async (before: readonly string[]): Promise<void> =>
  until(
    async () => !before.includes((await lines()).at(-1) ?? ''),
    60_000,
    `another task to write; ${await storage.errors()}`,
  );

test('a volume is never used in both swarms, and keeps its data', async () => {
  await untilOther(['']);
  const old = await lines();
  const out = join(hosts.dir, 'old');
  expect(await mustMigrate(manager, '', 'plan')).toContain('disk: never remove these volumes');
  await mustMigrate(manager, '', 'export', out);
  const labelled = switchNode(worker, '', out);
  const waits = async (): Promise<boolean> =>
    (await worker.docker('service', 'ps', '--no-trunc', 'writer')).stdout.includes(
      'there is no volume disk',
    );
  await until(waits, 60_000, 'the service in the new swarm');
  expect(await storage.nodesOf('attached', 'disk')).toEqual([manager.name]);

  const token = await worker.mustDocker('swarm', 'join-token', '--quiet', 'manager');
  await switchNode(manager, token, '--join', `${worker.ip}:2377`);
  await labelled;
  await untilOther(old);
  const moved = await lines();
  expect(moved.slice(0, old.length)).toEqual(old);
  const [home = ''] = await storage.nodesOf('attached', 'disk');
  await worker.mustDocker('node', 'update', '--availability', 'drain', home);
  await untilOther(moved);
  expect(await storage.nodesOf('attached', 'disk')).not.toContain(home);
  expect(await storage.errors()).toBe('');
  const all = await lines();
  const turns = all.filter((task, i) => task !== all[i - 1]);
  expect(turns).toEqual([...new Set(turns)]);
});
