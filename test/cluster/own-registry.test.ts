// Deploys whose images some nodes cannot pull at first.

import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { type CommandResult, SLEEP } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { build, markOf } from '../support/images.ts';
import { startRegistry } from '../support/registry.ts';
import { containerOf, join, swarmOfManagers } from '../support/swarm-hosts.ts';

let hosts: Hosts;
let manager: Host;
let worker: Host;

/** Resolves with the mark of a new image that only the manager's registry has. */
async function publish(tag: string): Promise<string> {
  const image = `127.0.0.1:5001/web:${tag}`;
  const mark = await build(manager, image);
  await manager.engine.mustDocker('push', image);
  await manager.engine.mustDocker('rmi', image);
  return mark;
}

function deploy(image: string, others: object = {}, ...flags: string[]): Promise<CommandResult> {
  const file = `${manager.dir}/compose.yaml`;
  const web = { image, stop_grace_period: '0s', deploy: { replicas: 2 } };
  writeFileSync(file, JSON.stringify({ services: { web, ...others } }));
  return manager.daemon.natswarm({}, 'deploy', '--timeout=60s', '--file', file, ...flags, 'shop');
}

beforeAll(async () => {
  hosts = await startHosts(2, { subnet: '10.77.52' });
  [manager, worker] = hosts.all as [Host, Host];
  await Promise.all([manager.loadImage(), worker.loadImage(), hosts.startDaemons()]);
  await swarmOfManagers([manager]);
  await join(worker, manager, 'worker');
  await startRegistry(manager.engine, 5_001, '0.0.0.0');
  await manager.allow(5_001);
  expect(await deploy(SLEEP, {}, '--resolve-image=never')).toMatchObject({ code: 0 });
});
afterAll(() => hosts?.down());

test('a deploy adds the registry from which a running service gets its new image', async () => {
  const mark = await publish('2');
  const relay = `busybox nc -ll -p 5000 -e busybox nc ${manager.ip} 5001`;
  const hub = { image: SLEEP, entrypoint: relay.split(' '), ports: ['5000:5000'] };
  const outcome = await deploy('127.0.0.1:5000/web:2', { hub }, '--resolve-image=never');
  expect(outcome).toMatchObject({ code: 0, stdout: expect.stringContaining('for shop_hub') });
  expect(await markOf(worker, await containerOf(worker, 'shop_web'))).toBe(mark);
});

test('a detached deploy warns if only one of two nodes can pull its image', async () => {
  await publish('3');
  expect(await deploy('127.0.0.1:5001/web:3', {}, '--detach')).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('shop_web will be spread over 1 node instead of 2'),
  });
});
