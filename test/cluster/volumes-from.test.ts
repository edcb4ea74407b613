// A service that mounts the anonymous volume of another follows that volume between two hosts.

import { readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join as pathTo } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { SLEEP, until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { stateOf } from '../support/images.ts';
import { containerOf, join, swarmOfManagers } from '../support/swarm-hosts.ts';
import { copiesOf, dataDirOf, homeHost, mustRun } from '../support/volumes.ts';

const project = `
name: s
services:
  data: { image: ${SLEEP}, command: ["true"], volumes: [/d, "named:/n"] }
  app:
    image: ${SLEEP}
    command: [sh, -c, "trap exit TERM; echo start >>/d/log; while :; do sleep 0.1; done"]
    volumes_from: [data]
volumes: { named: }
`;

let hosts: Hosts;
let manager: Host;

beforeAll(async () => {
  hosts = await startHosts(2);
  manager = hosts.host(1);
  await Promise.all([hosts.loadImage(), hosts.startDaemons()]);
  await swarmOfManagers([manager]);
  await join(hosts.host(2), manager, 'worker');
});
afterAll(() => hosts?.down());

const volume = (...args: string[]): Promise<string> => mustRun(manager, 'volume', ...args);

test('a service follows the volume of an exited source through a move, a backup, a drain and a prune', async () => {
  const [file, secret] = [pathTo(manager.dir, 'compose.yaml'), pathTo(manager.dir, 'restic')];
  await writeFile(file, project);
  await mustRun(manager, 'deploy', '--resolve-image=never', '--file', file);
  const [name = ''] = /s_data\.1-d\.\w+/.exec(await volume('ls')) ?? [];
  const first = await homeHost(hosts, manager, name);
  const second = hosts.all.find((host) => host !== first)!;
  const startsOn = (host: Host): number =>
    readFileSync(pathTo(dataDirOf(host, name), 'log'), 'utf8').split('\n').length - 1;
  const started = (host: Host, count: number): Promise<void> =>
    until(async () => startsOn(host) === count, 20_000, `start ${count} on ${host.name}`);
  await started(first, 1);

  await volume('move', name, '--to', second.name);
  await started(second, 2);
  expect(startsOn(first)).toBe(1);

  await writeFile(secret, `RESTIC_REPOSITORY=${hosts.dir}/backups\nRESTIC_PASSWORD=x\n`);
  await manager.mustDocker('secret', 'create', 'restic', secret);
  await volume('backup', name, '--secret=restic', '--stop');
  await started(second, 3);

  await manager.mustDocker('node', 'update', '--availability=drain', second.name);
  await until(
    async () => (await stateOf(manager, 's_app')).includes('which is drained'),
    10_000,
    'the wait',
  );
  await expect(containerOf(first, 's_app')).rejects.toThrow('no container');
  await volume('move', name, '--to', first.name);
  await started(first, 4);

  await manager.mustDocker('service', 'rm', 's_data');
  await volume('prune', '--force');
  await until(
    async () => (await copiesOf(manager, name)).join() === `${first.name} live`,
    10_000,
    'the erasure of the moved copies',
  );
  expect(startsOn(first)).toBe(4);
});
