// A template's jobs beside nodes that cannot start them, and beside a release on a network that they fill.

import { afterEach, describe, expect, test } from '@jest/globals';
import { EngineError } from '../../actors/agent/ports/executor.ts';
import type { Task } from '../../domain/model/objects.ts';
import type { Program } from '../../simulation/container-engine.ts';
import { fullTest } from '../support/full-test.ts';
import { range } from '../support/tier.ts';
import { service } from '../unit/domain/releases/world.ts';
import { drawOptions } from './options.ts';
import { boot } from './world/boot.ts';
import { Cluster } from './world/cluster.ts';

const minute = 60_000;
const gib = 2 ** 30;
let cluster: Cluster;
let dispatched: number;

/** Containers of jobs run for the seconds in their variable `S`. */
function programOf({ spec: { ContainerSpec }, run }: Task): Program {
  if (ContainerSpec.Command?.[0] === 'wrong') return { broken: 'executable file not found' };
  const seconds = ContainerSpec.Env?.find((entry) => entry.startsWith('S='))?.slice(2) ?? 3;
  return run === undefined ? {} : { exit: { afterMs: Number(seconds) * 1_000, code: 0 } };
}

/** @param sizes the memory of each node, GiB */
async function start(sizes: readonly number[]): Promise<void> {
  const fixed = { nodes: sizes.length, managers: 1, heartbeatPeriodMs: 10_000, engineCallMs: 100 };
  const calm = { clockSkewMs: 0, clockDrift: 0, busLatencyMs: [1, 5], logDelayMs: [1, 5] } as const;
  const options = { ...drawOptions(1), ...fixed, ...calm, historyLimit: 5 };
  cluster = new Cluster(options, { checks: [] });
  dispatched = 0;
  for (const [i, { engine }] of cluster.hosts.entries()) {
    const resources = { nanoCpus: 4e9, memoryBytes: (sizes[i] ?? 0) * gib };
    Object.defineProperty(engine, 'description', { value: { ...engine.description, resources } });
    const create = engine.createNow.bind(engine);
    engine.createNow = (task, imageId) => {
      const container = create(task, imageId);
      if (container instanceof EngineError) return container;
      return Object.assign(container, { program: programOf(task) });
    };
  }
  await boot(cluster);
  await cluster.run(10_000);
}
afterEach(() => cluster.end());

async function send(name: string, body: object): Promise<void> {
  let outcome: unknown;
  void cluster.command(name, body).then((one) => (outcome = one));
  await cluster.run(minute, () => outcome !== undefined);
  expect(outcome).toMatchObject({ kind: 'acknowledged' });
}

/** Returns the release's outcome. */
async function deploy(services: readonly object[], networks: readonly object[] = []) {
  const release = () => [...cluster.audit.store.list('release')].at(-1);
  await send('release.submit', { id: 'shop', services, networks, timeoutMs: 2 * minute });
  await cluster.run(5 * minute, () => release()?.endedAt !== undefined);
  return release()?.outcome;
}

const template = (labels: object = {}, task: object = {}, container: object = {}) => ({
  spec: {
    Name: 'shop_render',
    Labels: { 'natswarm.job.parameters': 'S', ...labels },
    Mode: { ReplicatedJob: {} },
    TaskTemplate: { ContainerSpec: { Image: 'steady:1', ...container }, ...task },
  },
});
const reserving = (size: number) => ({ Resources: { Reservations: { MemoryBytes: size * gib } } });

/** Returns the names of the new jobs. */
async function dispatch(count: number, seconds: number): Promise<readonly string[]> {
  const names = range(0, count).map(() => `job-${dispatched++}`);
  for (const name of names) {
    const env = { S: `${seconds}` };
    await send('service.dispatch', {
      template: 'shop_render',
      name,
      key: name,
      jobDigest: 'd',
      env,
    });
  }
  return names;
}

const jobNamed = (name: string) => cluster.audit.store.serviceByName(name);

/** Waits for the jobs to end. Returns how many have succeeded. */
async function finish(names: readonly string[], limitMs = 10 * minute): Promise<number> {
  await cluster.run(limitMs, () => names.every((name) => jobNamed(name)?.jobEnd));
  return names.filter((name) => jobNamed(name)?.jobEnd?.outcome === 'succeeded').length;
}

/** Runs twelve jobs at once, and returns how many of them each node has completed. */
async function spread(): Promise<readonly number[]> {
  const names = await dispatch(12, 20);
  await finish(names);
  return cluster.hosts.map(
    ({ id }) =>
      [...cluster.audit.store.tasksOfNode(id)].filter(
        ({ serviceName, status }) => names.includes(serviceName) && status.state === 'complete',
      ).length,
  );
}

/** Lets a node's engine refuse its next containers. */
function refuse(node: number, count: number): void {
  let left = count;
  cluster.hosts[node]!.engine.interfere = (operation) =>
    operation === 'create' && left-- > 0
      ? new EngineError('read-only file system', false)
      : undefined;
}

async function failJobsFor20Minutes(): Promise<void> {
  for (const _ of range(0, 5)) {
    const names = await dispatch(1, 1);
    await cluster.run(4 * minute);
    expect(await finish(names)).toBe(0);
  }
}

describe('after 20 minutes in which no job could start, jobs are spread evenly', () => {
  test('once the command is corrected', async () => {
    await start([4, 4, 4]);
    await deploy([template({}, {}, { Command: ['wrong'] })]);
    await failJobsFor20Minutes();
    await deploy([template({}, {}, { Command: ['right'] })]);
    expect(await spread()).toEqual([4, 4, 4]);
  });

  fullTest('once all engines work again', async () => {
    await start([4, 4, 4]);
    await deploy([template()]);
    for (const node of [0, 1, 2]) refuse(node, Infinity);
    await failJobsFor20Minutes();
    for (const node of [0, 1, 2]) refuse(node, 0);
    expect([await spread(), await spread()]).toEqual([
      [4, 4, 4],
      [4, 4, 4],
    ]);
  });
});

test('after one engine error, a job does not wait for the long job on the other node', async () => {
  await start([4, 4]);
  await deploy([template({}, reserving(3))]);
  await dispatch(1, 3 * 3_600);
  await cluster.run(5_000);
  for (const node of [0, 1]) refuse(node, 1);
  expect(await finish(await dispatch(1, 1))).toBe(0);
  expect(await finish(await dispatch(1, 1), 15_000)).toBe(1);
});

test('one refused container on the big node hardly delays 24 jobs', async () => {
  await start([4, 16]);
  await deploy([template({}, reserving(3))]);
  refuse(1, 1);
  expect(await finish(await dispatch(24, 20), 100_000)).toBe(23);
});

describe.each([3, 2])('beside a node that stays broken, on %d nodes', (nodes) => {
  async function succeededOf60(task: object): Promise<number> {
    await start(range(0, nodes).map(() => 4));
    await deploy([template({ 'natswarm.job.concurrency': '4' }, task)]);
    refuse(1, Infinity);
    return finish(await dispatch(60, 5));
  }

  test('at least 45 of 60 jobs succeed', async () => {
    expect(await succeededOf60({})).toBeGreaterThanOrEqual(45);
  });

  test('all 60 jobs succeed with max_attempts 3', async () => {
    expect(await succeededOf60({ RestartPolicy: { MaxAttempts: 3 } })).toBe(60);
  });
});

fullTest('a pre-update job gets an address while 220 jobs are queued on a /24', async () => {
  await start([4, 4, 4]);
  const Networks = [{ Target: 'shop_net' }];
  const networks = [{ Name: 'shop_net', Driver: 'overlay' }];
  const stack = (Image: string): readonly object[] => {
    const TaskTemplate = { ContainerSpec: { Image }, Networks };
    const job = { Labels: { 'natswarm.schedule': 'never' }, Mode: { ReplicatedJob: {} } };
    const Labels = { 'natswarm.update.before': 'migrate' };
    return [
      template({}, { Networks }),
      { spec: { Name: 'shop_migrate', TaskTemplate, ...job } },
      service('web', Image, {}, { TaskTemplate, Labels }),
    ];
  };
  await deploy(stack('steady:1'), networks);
  await dispatch(220, 3_600);
  const waiting = (): number =>
    [...cluster.audit.store.list('task')].filter(({ status }) => status.state === 'new').length;
  await cluster.run(5_000);
  expect(waiting()).toBe(34);
  expect([await deploy(stack('steady:2'), networks), waiting()]).toEqual(['succeeded', 34]);
});
