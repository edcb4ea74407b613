// A hostname means one node: the first that has it. Who says the same gets nothing that is meant for it, and is told why.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { SLEEP, until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { join, nodeIdOf } from '../support/swarm-hosts.ts';

let hosts: Hosts;
let one: Host;
let two: Host;
let three: Host;

beforeAll(async () => {
  hosts = await startHosts(3);
  [one, two, three] = hosts.all as [Host, Host, Host];
  await hosts.loadImage();
  await hosts.startDaemons();
  await one.mustDocker('swarm', 'init', '--advertise-addr', one.ip);
  await join(two, one, 'worker');
  await three.exec(['hostname', two.name]);
  await join(three, one, 'worker');
});

afterAll(async () => {
  await hosts?.down();
});

const containers = async ({ engine }: Host): Promise<number> => {
  const filter = 'label=com.docker.swarm.service.name=for-two';
  const ids = await engine.mustDocker('ps', '--quiet', '--filter', filter);
  return ids === '' ? 0 : ids.split('\n').length;
};
const told = (id: string): Promise<string> => one.mustDocker('node', 'inspect', id);

test('tasks for a hostname run on its first node; the second one says why not there', async () => {
  const where = ['--constraint', `node.hostname==${two.name}`];
  await one.mustDocker(
    'service',
    'create',
    '-d',
    '--name=for-two',
    '--replicas=4',
    ...where,
    SLEEP,
  );
  await until(async () => (await containers(two)) === 4, 30_000, 'the tasks to run');
  expect(await containers(three)).toBe(0);
  expect(await told(await nodeIdOf(three))).toContain(
    `is already used by node ${await nodeIdOf(two)}`,
  );
});

test('the machine is set up anew: its tasks run there again, although the old record is there still', async () => {
  const old = await nodeIdOf(two);
  await two.mustDocker('swarm', 'leave');
  await join(two, one, 'worker');
  await until(async () => (await containers(two)) === 4, 30_000, 'the tasks to run');
  expect(await containers(three)).toBe(0);
  // the CLI shows of a node that is down only that
  const { text } = await one.daemon.api('GET', `/nodes/${old}`);
  expect(text).toContain(`is already used by node ${await nodeIdOf(two)}`);
});
