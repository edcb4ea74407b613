import { expect, test } from '@jest/globals';
import type { Committer } from '../../../../../../actors/manager/leader/committer.ts';
import { Autoscaler } from '../../../../../../actors/manager/leader/reconcile/autoscaler.ts';
import { subjects } from '../../../../../../bus/subjects.ts';
import type { UsageReport } from '../../../../../../bus/usage.ts';
import { serviceReasons } from '../../../../../../domain/orchestration/planners/reasons.ts';
import { Registry } from '../../../../../../supervisors/registry.ts';
import { MemoryHub } from '../../../../../support/memory-bus.ts';
import { VirtualClock } from '../../../../../../simulation/virtual-clock.ts';
import { seconds, World } from '../../../../domain/orchestration/planners/world.ts';

const Labels = { 'natswarm.scale.max': '9', 'natswarm.scale.cpu': '50%' };
const oneCore = { Resources: { Reservations: { NanoCPUs: seconds } } };

function build() {
  const world = new World(2);
  const clock = new VirtualClock();
  const hub = new MemoryHub(clock);
  const propose: Committer['propose'] = async (decide) => {
    const { changes, result } = decide(world.store, world.ctx());
    world.apply(changes);
    return { result, index: world.store.index };
  };
  const autoscaler = new Autoscaler({
    bus: hub.connect(),
    clock,
    committer: { propose, now: () => world.now },
    propose,
    now: () => world.now,
    view: world.store,
    mayServe: () => true,
    registry: new Registry(),
    replica: { store: world.store, watch: () => () => undefined },
    report: () => undefined,
    wake: () => undefined,
  });
  const { observe, plan } = autoscaler;
  const due: boolean[] = [];
  world.onApplied = (applied) => void due.push(observe(applied));
  autoscaler.subscribe();
  const bus = hub.connect();
  /** Lets ten seconds pass, after which these nodes report that each of the service's tasks uses so many processors. */
  const pass = async (cpu: number, from = ['n1', 'n2']): Promise<void> => {
    for (const node of from) {
      const tasks = world.tasks('web').map(({ id }) => ({ id, cpu, memory: 0 }));
      bus.publish(subjects.agent(node, 'usage'), { tasks } satisfies UsageReport);
    }
    clock.advance(10_000);
    world.now += 10_000;
    await plan();
    world.settle();
  };
  const replicas = (): number | undefined => world.service('web').spec.Mode.Replicated?.Replicas;
  return { world, plan, due, pass, replicas, bus, autoscaler };
}

test('a service gets the tasks that its load needs', async () => {
  const { world, due, pass, replicas } = build();
  world.create('web', { Labels, Mode: { Replicated: { Replicas: 2 } }, task: oneCore });
  expect(due).toEqual([true]);
  world.settle();
  for (let n = 0; n < 3; n++) await pass(1);
  expect(replicas()).toBe(2);
  await pass(1);
  expect(replicas()).toBe(4);
  expect(world.tasks('web')).toHaveLength(4);
});

test('a user’s change begins a new history', async () => {
  const { world, pass, replicas } = build();
  world.create('web', { Labels, Mode: { Replicated: { Replicas: 2 } }, task: oneCore });
  world.settle();
  for (let n = 0; n < 3; n++) await pass(1);
  world.update('web', { Mode: { Replicated: { Replicas: 3 } } });
  world.settle();
  for (let n = 0; n < 3; n++) await pass(1);
  expect(replicas()).toBe(3);
  await pass(1);
  expect(replicas()).toBe(6);
});

test('a service says why its own figure is unknown, until it is known', async () => {
  const { world, pass, bus } = build();
  const own = { 'natswarm.scale.url': 'http://:80/load', 'natswarm.scale.target': '10' };
  world.create('web', { Labels: { 'natswarm.scale.max': '9', ...own } });
  world.settle();
  const look = async (figure: Partial<UsageReport['tasks'][number]>) => {
    const tasks = world.tasks('web').map(({ id }) => ({ id, cpu: 0, memory: 0, ...figure }));
    for (const node of ['n1', 'n2'])
      bus.publish(subjects.agent(node, 'usage'), { tasks } satisfies UsageReport);
    await pass(0, []);
    return serviceReasons(world.store, world.service('web').id, world.now);
  };
  const loadError = 'connect ECONNREFUSED 10.0.0.2:80';
  expect(await look({ loadError })).toEqual([]);
  expect(await look({ loadError })).toEqual([]);
  const unknown = { kind: 'load-unknown', error: loadError };
  expect(await look({ loadError })).toEqual([unknown]);
  expect(await look({ loadError: 'status 500' })).toEqual([unknown]);
  expect(await look({ load: 5 })).toEqual([]);
});

test('a figure that a program sends scales a service; without one it does not shrink, and says why', async () => {
  const { world, pass, replicas, bus, autoscaler } = build();
  world.create('web', { Labels: { 'natswarm.scale.max': '9', 'natswarm.scale.target': '10' } });
  world.settle();
  const { id } = world.service('web');
  const minutes = async (count: number, load?: number): Promise<void> => {
    for (let n = 0; n < count * 6; n++) {
      if (load !== undefined && n % 3 === 0) autoscaler.takeLoad({ id, load });
      // what nodes say about this figure does not count
      const tasks = world.tasks('web').map((task) => ({ id: task.id, cpu: 0, memory: 0, load: 0 }));
      for (const node of ['n1', 'n2'])
        bus.publish(subjects.agent(node, 'usage'), { tasks } satisfies UsageReport);
      await pass(0, []);
    }
  };
  const reasons = () => serviceReasons(world.store, id, world.now).map(({ kind }) => kind);
  await minutes(2, 40);
  expect(replicas()).toBe(4);
  await minutes(3, Number.MAX_VALUE);
  expect(replicas()).toBe(9);
  await minutes(10);
  expect(replicas()).toBe(9);
  expect(reasons()).toContain('load-unknown');
  await minutes(6, 15);
  expect(replicas()).toBe(2);
  expect(reasons()).not.toContain('load-unknown');
});

test('nothing is planned without such services, and reports of other nodes’ tasks do not count', async () => {
  const { world, plan, due, pass, replicas, bus } = build();
  world.create('web', { Mode: { Replicated: { Replicas: 2 } } });
  expect(due).toEqual([false]);
  expect((await plan()).wakeAt).toBeUndefined();
  world.update('web', { Labels, task: oneCore });
  expect(due.at(-1)).toBe(true);
  world.settle();
  for (let n = 0; n < 8; n++) {
    for (const body of [undefined, { tasks: 1 }, { tasks: [{ id: 't', cpu: -1, memory: 'a' }] }])
      bus.publish(subjects.agent('n1', 'usage'), body);
    await pass(8, ['n3']);
  }
  expect(replicas()).toBe(2);
});
