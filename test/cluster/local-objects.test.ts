// A node that cannot reach a leader still answers for its own containers, networks, volumes and images.
// With NATSWARM_TEST_SYSTEM=swarm, the same commands run on Docker Swarm.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { SLEEP, until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { endpointOf, startSystem } from '../support/outages/systems.ts';
import { said, untilManagers } from '../support/swarm-hosts.ts';

const system = process.env['NATSWARM_TEST_SYSTEM'] === 'swarm' ? 'swarm' : 'natswarm';
let hosts: Hosts;
let manager: Host;
let worker: Host;
let unlockKey = '';

const must = (host: Host, line: string): Promise<string> =>
  endpointOf(system, host).mustDocker(...line.split(' '));
const taskOn = (host: Host): Promise<string> =>
  must(host, 'ps --filter=name=db --format={{.Names}}');

/** A command that must succeed, or a command and the error with which it must fail. */
type Step = string | readonly [command: string, error: RegExp];

/** Runs the steps in order, and returns those with another result. */
async function deviations(host: Host, steps: readonly Step[]): Promise<readonly string[]> {
  const found: string[] = [];
  for (const step of steps) {
    const [line, error] = typeof step === 'string' ? [step] : step;
    const result = await endpointOf(system, host).docker(...line.split(' '));
    const isExpected =
      error === undefined ? result.code === 0 : result.code !== 0 && error.test(result.stderr);
    if (!isExpected) found.push(`${line}: ${said(result)}`);
  }
  return found;
}

const usesOf = (name: string): readonly Step[] => [
  `exec ${name} true`,
  `logs ${name}`,
  `inspect ${name}`,
  `cp ${name}:/etc/hostname -`,
];

/** Independent sequences, which run concurrently. */
const sequences: readonly (readonly Step[])[] = [
  [
    `run --detach --name=mysql-8.4 ${SLEEP}`,
    ...usesOf('mysql-8.4'),
    'stop -t0 mysql-8.4',
    'rm mysql-8.4',
    'rm --force mysql-8.4',
    ['logs mysql-8.4', /No such container/],
  ],
  [
    'network create own',
    'network inspect own',
    `run --detach --name=member --network=own ${SLEEP}`,
    'ps --filter=network=own',
    'network disconnect own member',
    'network connect own member',
    'rm --force member',
    'network rm own',
  ],
  ['volume create data', 'volume inspect data', 'inspect data', 'volume rm data'],
  [`tag ${SLEEP} app:1.2`, 'inspect app:1.2', 'images', 'rmi app:1.2'],
  ['network ls', 'network inspect bridge'],
  ['volume ls', 'system df'],
  ['info'],
  ['ps --filter=network=missing'],
  [['network inspect missing', /not found/]],
  ['network rm --force missing'],
];

/** A request that waits for a leader takes at least 5 s. These requests do that only at the beginning of an outage. */
async function untilPrompt(host: Host): Promise<void> {
  for (const line of ['info', 'network ls', 'volume ls', 'network prune -f', 'rm -f missing-1.0']) {
    const isPrompt = async (): Promise<boolean> => {
      const startedAt = performance.now();
      await must(host, line);
      return performance.now() - startedAt < 4_500;
    };
    await until(isPrompt, 10_000, `docker ${line} to respond without waiting for a leader`);
  }
}

async function expectLocalAnswers(
  host: Host,
  ...more: readonly (readonly Step[])[]
): Promise<void> {
  const found = await Promise.all([...sequences, ...more].map((steps) => deviations(host, steps)));
  const { engine } = host;
  await engine.mustDocker('network', 'create', 'unused');
  const dangling = await engine.mustDocker('commit', await engine.mustDocker('create', SLEEP));
  const ofPrune = await deviations(host, [
    'system prune --force --volumes',
    [`image inspect ${dangling}`, /No such image/],
    ['network inspect unused', /not found/],
  ]);
  expect([...found.flat(), ...ofPrune]).toEqual([]);
  await untilPrompt(host);
}

beforeAll(async () => {
  hosts = await startHosts(3);
  [manager, worker] = [hosts.host(1), hosts.host(3)];
  const second = hosts.host(2);
  await hosts.loadImage();
  await Promise.all(hosts.all.map((host) => startSystem(system, host)));
  await must(manager, `swarm init --autolock --advertise-addr=${manager.ip}`);
  unlockKey = await must(manager, 'swarm unlock-key --quiet');
  for (const [host, role] of [
    [second, 'manager'],
    [worker, 'worker'],
  ] as const) {
    const token = await must(manager, `swarm join-token --quiet ${role}`);
    await must(host, `swarm join --token=${token} ${manager.ip}:2377`);
  }
  if (system === 'natswarm') await untilManagers([manager, second]);
  await must(
    manager,
    `service create --detach --no-resolve-image --mode=global --name=db ${SLEEP}`,
  );
  const runs = async (): Promise<boolean> => (await must(manager, 'service ls')).includes('3/3');
  await until(runs, 30_000, 'the tasks');
  await second.powerOff();
  await hosts.cut(worker);
  const hasNoLeader = async (): Promise<boolean> =>
    (await must(manager, 'info --format={{.Swarm.Error}}')) !== '';
  await until(hasNoLeader, 30_000, 'the loss of the quorum');
});
afterAll(() => hosts?.down());

test('a manager without a quorum answers for its local objects', async () => {
  const task = await taskOn(manager);
  // Only natswarm resolves the name of a slot, for which it needs the current state.
  const slot = task.slice(0, task.lastIndexOf('.'));
  const refusal = system === 'swarm' ? /No such container/ : /does not have a leader/;
  await expectLocalAnswers(manager, usesOf(task), [[`logs ${slot}`, refusal]]);
});

test('a worker that is cut off answers for its local objects', async () => {
  await expectLocalAnswers(worker, usesOf(await taskOn(worker)));
});

test('a locked manager answers for its local objects', async () => {
  await manager.powerOff();
  await manager.boot();
  await startSystem(system, manager);
  expect(await must(manager, 'info --format={{.Swarm.LocalNodeState}}')).toBe('locked');
  await expectLocalAnswers(manager);
});

test('a restarted manager that has not seen a quorum answers for its local objects', async () => {
  // the command may give up waiting for a leader, but the manager is unlocked
  const { socket } = endpointOf(system, manager);
  await manager.exec(['timeout', '10', 'docker', `--host=unix://${socket}`, 'swarm', 'unlock'], {
    input: unlockKey,
  });
  expect(await must(manager, 'info --format={{.Swarm.LocalNodeState}}')).not.toBe('locked');
  await expectLocalAnswers(manager);
});
