// A machine starts with a copy of a worker's state.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { run, SLEEP, until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { on } from '../support/network-hosts.ts';
import { containerOf, join, swarmOfManagers } from '../support/swarm-hosts.ts';

let hosts: Hosts;
beforeAll(async () => {
  hosts = await startHosts(3);
  await hosts.loadImage();
});
afterAll(() => hosts?.down());

test('the original keeps its identity and its task; the clone can leave and join as a new node', async () => {
  const [manager, original, clone] = hosts.all as [Host, Host, Host];
  await Promise.all([manager.startDaemon(), original.startDaemon()]);
  await swarmOfManagers([manager]);
  await join(original, manager, 'worker');
  await manager.mustDocker(
    'service',
    'create',
    '--quiet',
    '--name=db',
    '--constraint=node.role==worker',
    SLEEP,
  );
  const container = await containerOf(original, 'db');
  await manager.mustDocker('service', 'create', '--detach', '--name=idle', '--replicas=0', SLEEP);

  await run(['cp', '-aT', original.daemon.stateDir, clone.daemon.stateDir]);
  await clone.startDaemon();
  const error = (): Promise<string> => clone.mustDocker('info', '--format={{.Swarm.Error}}');
  let changes = 0;
  const isRefusedAmidChanges = async (): Promise<boolean> => {
    const change = ++changes % 2 === 1 ? '--publish-add=8080:80' : '--publish-rm=80';
    await manager.mustDocker('service', 'update', '--detach', change, 'idle');
    return (await error()) !== '';
  };
  await until(isRefusedAmidChanges, 20_000, 'the refusal');
  expect(await on(clone, 'ip link show')).not.toContain('nsw0');
  expect(await error()).toMatch(new RegExp(`${clone.ip} .* ${original.ip}`));
  expect(manager.daemon.log()).toContain('clone_refused');

  await original.stopDaemon();
  await original.startDaemon();
  await clone.mustDocker('swarm', 'leave');
  await join(clone, manager, 'worker');
  expect(await manager.mustDocker('node', 'ls', '--format={{.Hostname}} {{.Status}}')).toBe(
    'h1 Ready\nh2 Ready\nh3 Ready',
  );
  const peers = (): Promise<string> => on(manager, 'wg show nsw0 peers | wc -l');
  await until(async () => (await peers()) === '2', 20_000, 'a WireGuard key for each worker');
  expect(await containerOf(original, 'db')).toBe(container);
  expect(await clone.engine.mustDocker('ps', '--all', '--quiet')).toBe('');
});
