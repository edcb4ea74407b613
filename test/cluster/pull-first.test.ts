// Where the nodes get the images of a release: from a private registry, from their caches, and from each other.

import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import type { CommandResult } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { build, mixedStore, markOf } from '../support/images.ts';
import { startRegistry } from '../support/registry.ts';
import { containerOf, join, swarmOfManagers } from '../support/swarm-hosts.ts';
import { mustRun } from '../support/volumes.ts';

const subnet = '10.77.51';
const registry = `${subnet}.1:5000`;
let hosts: Hosts;
let manager: Host;
let worker: Host;
let firstMark: string;

/** Resolves with the mark of a new image that only the registry has. */
async function publish(image: string): Promise<string> {
  const mark = await build(manager, image);
  await manager.mustDocker(`--config=${manager.dir}/user`, 'push', image);
  await manager.engine.mustDocker('rmi', image);
  return mark;
}

function deploy(image: string, ...flags: string[]): Promise<CommandResult> {
  const file = `${manager.dir}/compose.yaml`;
  const placement = { constraints: ['node.role==worker'] };
  const web = { image, deploy: { placement, update_config: { monitor: '1s' } } };
  writeFileSync(file, JSON.stringify({ services: { web } }));
  const env = { DOCKER_CONFIG: `${manager.dir}/user` };
  return manager.daemon.natswarm(
    { env },
    'deploy',
    '--with-registry-auth',
    '--file',
    file,
    ...flags,
    'shop',
  );
}

const runningMark = async (): Promise<string> =>
  markOf(worker, await containerOf(worker, 'shop_web'));

beforeAll(async () => {
  hosts = await startHosts(2, { subnet }, (n) => ({
    engineArgs: [`--insecure-registry=${subnet}.0/24`, mixedStore(n)],
  }));
  [manager, worker] = hosts.all as [Host, Host];
  await Promise.all([manager.loadImage(), hosts.startDaemons()]);
  await swarmOfManagers([manager]);
  await join(worker, manager, 'worker');
  writeFileSync(`${hosts.dir}/password`, 'ci:token');
  await startRegistry(manager.engine, 5_000, manager.ip, `${hosts.dir}/password`);
  await manager.allow(5_000);
  await manager.mustDocker(`--config=${manager.dir}/user`, 'login', '-u=ci', '-p=token', registry);
  firstMark = await publish(`${registry}/web:1`);
  expect(await deploy(`${registry}/web:1`)).toMatchObject({ code: 0 });
});
afterAll(() => hosts?.down());

test('a detached deploy fails while its image is not pushed, and succeeds right after the push', async () => {
  const [image, container] = [`${registry}/web:2`, await containerOf(worker, 'shop_web')];
  const early = await deploy(image, '--detach', '--resolve-image=never');
  expect(early).toMatchObject({ code: 1, stderr: expect.stringContaining('nothing was changed') });
  expect(await containerOf(worker, 'shop_web')).toBe(container);
  const mark = await publish(image);
  expect(await deploy(image, '--resolve-image=never')).toMatchObject({ code: 0 });
  expect(await runningMark()).toBe(mark);
});

test('an image that was built on another node is fetched from there', async () => {
  const mark = await build(manager, `${registry}/web:local`);
  expect(await deploy(`${registry}/web:local`)).toMatchObject({ code: 0 });
  expect(await runningMark()).toBe(mark);
});

test('a rollback uses the cached image while the registry is down', async () => {
  const rule = 'iptables -I INPUT -p tcp --dport 5000 -j REJECT';
  expect(await manager.exec(rule.split(' '))).toMatchObject({ code: 0 });
  await mustRun(manager, 'release', 'rollback', 'shop', '1');
  expect(await runningMark()).toBe(firstMark);
});
