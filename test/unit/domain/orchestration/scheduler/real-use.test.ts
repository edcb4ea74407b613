import { strict as assert } from 'node:assert';
import { expect, test } from '@jest/globals';
import { Balance } from '../../../../../domain/orchestration/scheduler/balance.ts';
import { SmoothedReports } from '../../../../../domain/orchestration/scheduler/smoothed-reports.ts';
import { checkPlacementLabel } from '../../../../../domain/spec/labels/read.ts';
import { randomOf, replicas, type World } from '../planners/world.ts';
import { MeasuredWorld } from './measured-world.ts';

const seeds = Array.from({ length: 25 }, (_, i) => i + 1);

/** How many wanted tasks of a service, or of all, each node has. */
function spread({ store }: World, serviceId?: string): Readonly<Record<string, number>> {
  const counts: Record<string, number> = {};
  for (const { id } of store.list('node')) counts[id] = 0;
  for (const { nodeId, desired, ...task } of store.list('task'))
    if (nodeId !== '' && desired === 'running' && (serviceId ?? task.serviceId) === task.serviceId)
      counts[nodeId] = (counts[nodeId] ?? 0) + 1;
  return counts;
}

test('the label has one of three values', () => {
  const label = (value: string) => () => checkPlacementLabel({ 'natswarm.placement': value });
  for (const value of ['spread', 'pack', ' Use ']) expect(label(value)).not.toThrow();
  for (const value of ['', 'usage', 'spread,use'])
    expect(label(value)).toThrow('must be one of spread, pack, use');
  expect(() => checkPlacementLabel({})).not.toThrow();
});

const loads: Readonly<Record<string, number>> = { n1: 0.9, n2: 0.1, n3: 0.5 };

test('tasks go to the nodes with the lowest load, and the others get fewer', () => {
  const swarm = new MeasuredWorld(3);
  swarm.load = (id) => loads[id];
  swarm.create('first');
  swarm.world.run(1_000);
  swarm.pass(60_000);
  swarm.create('web', replicas(2));
  swarm.create('many', replicas(12));
  swarm.world.run(1_000);
  expect(spread(swarm.world, 'web')).toEqual({ n1: 0, n2: 1, n3: 1 });
  const { n1 = 0, n2 = 0, n3 = 0 } = spread(swarm.world, 'many');
  expect(n2).toBeGreaterThan(n1);
  expect(n3).toBeGreaterThanOrEqual(n1);
});

test('services without the label are placed as before', () => {
  const swarm = new MeasuredWorld(2);
  swarm.load = (id) => (id === 'n1' ? 1 : 0);
  swarm.create('other');
  swarm.world.run(1_000);
  swarm.pass(60_000);
  swarm.world.create('plain', replicas(4));
  swarm.world.run(1_000);
  expect(spread(swarm.world, 'plain')).toEqual({ n1: 2, n2: 2 });
});

test('many services that come at once do not all go to the node that was idle', () => {
  const swarm = new MeasuredWorld(5);
  swarm.load = (id) => (id === 'n1' ? 0 : 0.3);
  swarm.create('first');
  swarm.pass(120_000);
  for (let i = 0; i < 50; i++) {
    swarm.create(`s${i}`);
    if (i % 7 === 0) swarm.world.run(10);
  }
  swarm.world.run(1_000);
  const { n1 = 0, ...others } = spread(swarm.world);
  expect(n1).toBeGreaterThan(10);
  expect(n1).toBeLessThan(18);
  for (const count of Object.values(others)) expect(count).toBeGreaterThan(6);
});

test.each(seeds)(
  'seed %i: whatever nodes report, no service comes to one node, and preferences and limits hold',
  (seed) => {
    const random = randomOf(seed);
    const pick = (max: number): number => Math.floor(random() * max);
    const swarm = new MeasuredWorld(0);
    const { world } = swarm;
    const count = 2 + pick(8);
    for (let i = 1; i <= count; i++) world.addNode(`n${i}`, { zone: `z${i % 3}` });
    const kinds = new Map<string, () => number | undefined>();
    for (const { id } of world.store.list('node')) {
      const honest = random();
      kinds.set(
        id,
        [() => honest, () => honest, () => 0, () => undefined, () => pick(2)][pick(5)] as () =>
          | number
          | undefined,
      );
    }
    swarm.load = (id) => kinds.get(id)?.();
    const Preferences = [{ Spread: { SpreadDescriptor: 'node.labels.zone' } }];
    for (let step = 0; step < 8; step++) {
      const task = [
        {},
        { Placement: { Preferences } },
        { Placement: { MaxReplicas: 2 } },
        { Resources: { Reservations: { NanoCPUs: 3e9 } } },
      ][step % 4] as object;
      swarm.create(`s${step}`, { ...replicas(1 + pick(20)), task });
      world.run(pick(2) * 1_000);
      swarm.pass(pick(4) * 10_000);
    }
    world.run(1_000);
    for (const name of ['s0', 's4']) {
      const counts = Object.values(spread(world, name));
      assert(Math.max(...counts) <= 2 * Math.min(...counts) + 1, `${name}: ${counts.join()}`);
    }
    for (const name of ['s1', 's5']) {
      const zones: Record<string, number> = {};
      for (const [id, tasks] of Object.entries(spread(world, name))) {
        const zone = world.store.node(id)?.spec.Labels['zone'] ?? '';
        zones[zone] = (zones[zone] ?? 0) + tasks;
      }
      const counts = Object.values(zones);
      assert(Math.max(...counts) - Math.min(...counts) <= 1, `${name}: ${counts.join()}`);
    }
    for (const name of ['s2', 's6'])
      assert(Math.max(...Object.values(spread(world, name))) <= 2, `${name}: too many replicas`);
    for (const { id } of world.store.list('node')) {
      const reserving = [...world.store.tasksOfNode(id)].filter(({ spec }) => spec.Resources);
      assert(reserving.length <= 2, `${id}: more reserved than there is`);
    }
  },
);

/** Carries out what `natswarm rebalance` would, and returns how many tasks moved. */
function rebalance({ world, realUse }: MeasuredWorld): number {
  const balance = new Balance(world.store, world.now, realUse);
  const moves = [...world.store.list('service')].flatMap((service) =>
    [...balance.movesOf(service)].flatMap((move) => move ?? []),
  );
  for (const { task, to } of moves) {
    const { meta: _, ...object } = { ...task, id: world.newId(), nodeId: to };
    world.apply([
      { op: 'delete', kind: 'task', id: task.id },
      { op: 'put', kind: 'task', object },
    ]);
  }
  return moves.length;
}

test('a task leaves a node that is busy without it, and stays where it is itself what is busy', () => {
  const swarm = new MeasuredWorld(2);
  const { world } = swarm;
  swarm.create('web', { task: { Placement: { Constraints: ['node.id == n1'] } } });
  world.run(1_000);
  world.update('web', { task: { Placement: {} } });
  world.run(60_000);
  const busy = world.tasks('web').find((t) => t.desired === 'running')?.nodeId ?? '';
  swarm.use = () => 0.9;
  swarm.pass(120_000);
  expect(rebalance(swarm)).toBe(0);
  swarm.use = () => 0.1;
  swarm.load = (id) => (id === busy ? 0.8 : 0);
  swarm.pass(120_000);
  expect(rebalance(swarm)).toBe(1);
  expect(spread(world)[busy]).toBe(0);
  swarm.pass(120_000);
  expect(rebalance(swarm)).toBe(0);
});

test.each(seeds)('seed %i: rebalancing comes to an end, and no node is worse off', (seed) => {
  const random = randomOf(seed);
  const swarm = new MeasuredWorld(2 + Math.floor(random() * 5));
  const { world } = swarm;
  const own = new Map([...world.store.list('node')].map(({ id }) => [id, random() * 0.5]));
  const uses = new Map<string, number>();
  for (let i = 0; i < 10; i++) {
    swarm.create(`s${i}`, replicas(1 + Math.floor(random() * 3)));
    uses.set(`s${i}`, random() ** 3 * 0.6);
  }
  swarm.load = (id) => own.get(id) ?? 0;
  swarm.use = ({ serviceId }) => uses.get(serviceId) ?? 0;
  const most = (): number =>
    Math.max(...[...world.store.list('node')].map(({ id }) => swarm.used(id)));
  swarm.pass(300_000);
  const before = most();
  let rounds = 0;
  while (rebalance(swarm) > 0) {
    assert(++rounds < 6, 'tasks move to and fro');
    swarm.pass(300_000);
  }
  assert(most() <= Math.max(1, before) + 0.01, `${most()} after ${before}`);
});

test('a short peak counts little, a lasting change does, and silence ends what is known', () => {
  const reports = new SmoothedReports<{ readonly used: number }>();
  let now = 0;
  const report = (used: number, everyMs = 10_000): number => {
    now += everyMs;
    reports.add('n1', { used }, now);
    return reports.of('n1', now)?.used ?? Number.NaN;
  };
  expect(report(0.2)).toBe(0.2);
  expect(report(1)).toBeLessThan(0.4);
  for (let n = 0; n < 20; n++) report(1);
  expect(report(1)).toBeGreaterThan(0.95);
  // reports every second have no more influence
  let often = 0;
  for (let n = 0; n < 10; n++) often = report(0, 1_000);
  expect(often).toBeGreaterThan(0.8);
  expect(reports.of('n1', now + 60_000)).toBeUndefined();
  now += 60_000;
  expect(report(0.5)).toBe(0.5);
});
