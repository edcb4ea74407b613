// Managers that cannot take part must not disturb the others, nor stay half-way.

import { spawn } from 'node:child_process';
import { afterEach, expect, test } from '@jest/globals';
import { newestLevel } from '../../domain/store/format/levels.ts';
import { until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { isWorker, swarmOfManagers, write } from '../support/swarm-hosts.ts';

let hosts: Hosts;
afterEach(() => hosts?.down());

test('a second manager whose route port another program has taken leaves the first one’s log open', async () => {
  hosts = await startHosts(2);
  const [one, two] = hosts.all as [Host, Host];
  await hosts.startDaemons();
  await swarmOfManagers([one]);
  const [enter = '', ...args] = two.engine.enter;
  // it ends with its host
  spawn(enter, [...args, process.execPath, '-e', 'net.createServer().listen(7947)'], {
    stdio: 'ignore',
  });
  await until(
    async () => (await two.exec(['ss', '-Hltn', 'sport = 7947'])).stdout !== '',
    10_000,
    'the listener',
  );
  const token = await one.mustDocker('swarm', 'join-token', '--quiet', 'manager');
  expect(
    await two.daemon.docker('swarm', 'join', `--token=${token}`, `${one.ip}:2377`),
  ).toMatchObject({ code: 1 });
  expect(one.daemon.log()).not.toContain('generation_closing');
  await write(one, 'after');
});

test('the last older manager becomes a worker when it is demoted, and then the level rises', async () => {
  hosts = await startHosts(3);
  const [old, other] = hosts.all as [Host, Host];
  const nextLevel = newestLevel + 1;
  for (const { daemon } of hosts.all.slice(1))
    daemon.env = { NATSWARM_TEST_FEATURE_LEVEL: String(nextLevel) };
  await hosts.startDaemons();
  await swarmOfManagers(hosts.all);
  await other.mustDocker('node', 'demote', old.name);
  await until(() => isWorker(old), 20_000, 'the worker');
  const level = async () =>
    (await other.daemon.api('GET', '/natswarm/level')).body as { Level: number };
  await until(async () => (await level()).Level === nextLevel, 20_000, 'the level');
  expect(old.daemon.log()).not.toContain('supports at most');
});
