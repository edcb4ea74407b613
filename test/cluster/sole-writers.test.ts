// The only replica of a service that writes to shared storage does not run twice when its daemon is killed.

import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { SLEEP, until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { containerOf, join, nodeIdOf } from '../support/swarm-hosts.ts';

/** Longer than a writer may be silent, plus two rounds of probes. */
const verdictMs = 30_000;

let hosts: Hosts;
let manager: Host;
let worker: Host;

const runsOn = async (host: Host, name: string): Promise<boolean> =>
  (await host.engine.mustDocker('ps', '--quiet', `--filter=name=^${name}\\.`)).trim() !== '';

const untilMoved = (name: string): Promise<void> =>
  until(() => runsOn(manager, name), 45_000, `${name} on the manager`);

async function setAvailability(host: Host, value: string): Promise<void> {
  await manager.mustDocker('node', 'update', `--availability=${value}`, await nodeIdOf(host));
}

const create = (name: string, ...flags: readonly string[]): Promise<string> =>
  manager.mustDocker(
    ...`service create --quiet --no-resolve-image --stop-grace-period=0s --name ${name}`.split(' '),
    ...flags,
    SLEEP,
  );

beforeAll(async () => {
  hosts = await startHosts(2);
  [manager, worker] = hosts.all as [Host, Host];
  await Promise.all([hosts.loadImage(), hosts.startDaemons()]);
  await manager.mustDocker('swarm', 'init', '--advertise-addr', manager.ip);
  await join(worker, manager, 'worker');
  await manager.mustDocker('network', 'create', '--driver', 'overlay', 'back');
  await create('client', '--network=back', '--constraint=node.role==manager');
  await setAvailability(manager, 'pause');
  // The hosts have the same directory, and natswarm cannot know that a device under the policy any is local.
  const shared = (name: string): readonly string[] => [
    '--label=natswarm.volumes=any',
    `--mount=type=volume,source=${name},target=/data,volume-opt=type=none,volume-opt=o=bind,volume-opt=device=/tmp`,
  ];
  await Promise.all([
    create('db', '--network=back', ...shared('db')),
    create('lonely', ...shared('lonely')),
    create('web', '--network=back'),
  ]);
  await setAvailability(manager, 'active');
}, 300_000);
afterAll(() => hosts?.down());

test('writers stay on a node without its daemon, also through an update, until they stop or the node is drained', async () => {
  const workerId = await nodeIdOf(worker);
  await worker.killDaemon();
  await untilMoved('web');
  await manager.mustDocker('service', 'update', '--detach', '--no-resolve-image', '--force', 'db');
  for (const end = performance.now() + verdictMs; performance.now() < end; await sleep(1_000))
    expect([await runsOn(manager, 'db'), await runsOn(manager, 'lonely')]).toEqual([false, false]);
  expect(await manager.mustDocker('service', 'ps', '--no-trunc', 'db')).toContain(
    'a second one would write to the same storage',
  );

  await worker.engine.mustDocker('kill', await containerOf(worker, 'db'));
  await untilMoved('db');

  await worker.engine.mustDocker('kill', await containerOf(worker, 'lonely'));
  await manager.mustDocker('node', 'update', '--availability', 'drain', workerId);
  await untilMoved('lonely');
}, 240_000);
