// Services that scale by their connections, and to none: the leader, and what nodes report.

import { expect, test } from '@jest/globals';
import type { Committer } from '../../../../actors/manager/leader/committer.ts';
import { Autoscaler } from '../../../../actors/manager/leader/reconcile/autoscaler.ts';
import { subjects } from '../../../../bus/subjects.ts';
import type { UsageReport } from '../../../../bus/usage.ts';
import { serviceReasons } from '../../../../domain/orchestration/planners/reasons.ts';
import { Registry } from '../../../../supervisors/registry.ts';
import { MemoryHub } from '../../../support/memory-bus.ts';
import { VirtualClock } from '../../../../simulation/virtual-clock.ts';
import { NetworkWorld } from '../../domain/orchestration/allocator/world.ts';
import { randomOf } from '../../domain/orchestration/planners/world.ts';

const nodes = ['n1', 'n2', 'n3'];
const labels = (more: Record<string, string> = {}) => ({
  'natswarm.scale.min': '0',
  'natswarm.scale.max': '9',
  'natswarm.scale.connections': '10',
  ...more,
});
const ports = [{ TargetPort: 80, PublishedPort: 8_080 }];

function build() {
  const world = new NetworkWorld(nodes.length);
  const clock = new VirtualClock();
  const hub = new MemoryHub(clock);
  const propose: Committer['propose'] = async (decide) => {
    const { changes, result } = decide(world.store, world.ctx());
    world.apply(changes);
    return { result, index: world.store.index };
  };
  let isAwake = false;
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
    wake: () => (isAwake = true),
  });
  world.onApplied = (applied) => void autoscaler.observe(applied);
  autoscaler.subscribe();
  const bus = hub.connect();
  const send = (node: string, report: Partial<UsageReport>): void =>
    bus.publish(subjects.agent(node, 'usage'), { tasks: [], ...report });
  const plan = async (): Promise<void> => {
    await autoscaler.plan();
    world.settle();
  };
  /** Lets ten seconds pass, in which each node reports these connections of the service; undefined for none that it sends. */
  const pass = async (
    id: string,
    open: (node: string) => number | undefined = () => 0,
  ): Promise<void> => {
    for (const node of nodes) {
      const count = open(node);
      if (count !== undefined)
        send(node, { connections: count === 0 ? [] : [{ id, open: count }] });
    }
    clock.advance(10_000);
    world.now += 10_000;
    await plan();
  };
  /** A client waits for the service; answers whether the leader plans at once. */
  const hold = async (node: string, id: string): Promise<boolean> => {
    isAwake = false;
    send(node, { held: [id] });
    clock.advance(1);
    if (isAwake) await plan();
    return isAwake;
  };
  const replicas = (id: string) => world.service(id).spec.Mode.Replicated?.Replicas;
  const reasons = (id: string) => serviceReasons(world.store, id, world.now);
  const passes = async (count: number, ...args: Parameters<typeof pass>): Promise<void> => {
    for (let n = 0; n < count; n++) await pass(...args);
  };
  return { world, send, pass, passes, hold, replicas, reasons };
}

test('a service gets a task for as many connections as one can take, through whichever node', async () => {
  const { world, passes, replicas, reasons } = build();
  const id = world.serve('web', { ports, labels: labels() });
  world.settle();
  await passes(4, id, (node) => (node === 'n1' ? 25 : 5));
  expect(replicas(id)).toBe(4);
  expect(reasons(id)).toMatchObject([
    { kind: 'scaled-by-load', scaling: { from: 1, to: 4, measure: 'connections', used: 3.5 } },
  ]);
  await passes(29, id, () => 5);
  expect(replicas(id)).toBe(4);
  await passes(4, id, () => 5);
  expect(replicas(id)).toBe(2);
});

test('without connections it has no tasks after its idle time, until a client waits', async () => {
  const { world, passes, hold, replicas, reasons } = build();
  const id = world.serve('web', { ports, labels: labels({ 'natswarm.scale.idle': '1m' }) });
  const other = world.serve('other', { ports: [{ TargetPort: 80 }], labels: labels() });
  world.settle();
  await passes(3, id, () => 1);
  await passes(4, id);
  expect(replicas(id)).toBe(1);
  await passes(1, id);
  expect(replicas(id)).toBe(0);
  expect(world.tasks(id)).toEqual([]);
  expect(reasons(id)).toMatchObject([{ kind: 'sleeping' }]);
  expect(await hold('n2', other)).toBe(false);
  expect(await hold('n2', id)).toBe(true);
  expect([replicas(id), replicas(other)]).toEqual([1, 1]);
  await passes(5, id);
  expect(replicas(id)).toBe(1);
});

test('a client wakes a service during an update; a rollback and a user’s number go before sleep', async () => {
  const { world, passes, hold, replicas } = build();
  const options = { ports, labels: labels({ 'natswarm.scale.idle': '30s' }) };
  const id = world.serve('web', { ...options, replicas: 0 });
  const set = (fields: object): void => world.apply([{ op: 'patch', kind: 'service', id, fields }]);
  world.settle();
  const asleep = world.service(id).spec;
  const updateStatus = { state: 'updating', message: '', startedAt: 0 } as const;
  set({ updateStatus });
  await hold('n1', id);
  expect(replicas(id)).toBe(1);
  set({ updateStatus: undefined, spec: asleep });
  world.change(id, { ...options, replicas: 3 });
  world.settle();
  await passes(2, id);
  expect(replicas(id)).toBe(3);
  const { meta, spec } = world.service(id);
  world.command('service.update', { id, version: meta.version, spec, rollback: 'previous' });
  expect(replicas(id)).toBe(3);
  set({ updateStatus: { ...updateStatus, state: 'paused' } });
  await passes(9, id);
  expect(replicas(id)).toBe(3);
  set({ updateStatus: undefined });
  await passes(1, id);
  expect(replicas(id)).toBe(0);
});

test('a node that does not report keeps the tasks, and is named', async () => {
  const { world, passes, replicas, reasons } = build();
  const id = world.serve('web', { ports, labels: labels(), replicas: 5 });
  world.settle();
  await passes(90, id, (node) => (node === 'n3' ? undefined : 0));
  expect(replicas(id)).toBe(5);
  expect(reasons(id)).toContainEqual({
    kind: 'load-unknown',
    error: expect.stringContaining('n3'),
  });
  world.node('n3', { state: 'down' });
  await passes(32, id, (node) => (node === 'n3' ? undefined : 0));
  expect(replicas(id)).toBe(0);
  expect(reasons(id)).toHaveLength(1);
});

test('a node speaks only for networks on which it is, and of services that are counted', async () => {
  const { world, send, passes, hold, replicas } = build();
  world.network('back');
  const asleep = world.serve('asleep', { on: ['back'], labels: labels(), replicas: 0 });
  const plain = world.serve('plain', { ports });
  const awake = world.serve('awake', { on: ['back'], labels: labels() });
  world.settle();
  const [at] = world.tasks(awake).map(({ nodeId }) => nodeId);
  const stranger = nodes.find((node) => node !== at) ?? '';
  for (const id of [asleep, plain, 'none', '__proto__'])
    expect(await hold(stranger, id)).toBe(false);
  for (let n = 0; n < 6; n++) {
    send(stranger, { connections: [awake, plain, 'none'].map((id) => ({ id, open: 1e9 })) });
    await passes(1, awake, (node) => (node === at ? 3 : undefined));
  }
  expect([asleep, plain, awake].map(replicas)).toEqual([0, 1, 1]);
  expect(await hold(at ?? '', asleep)).toBe(true);
  expect(replicas(asleep)).toBe(1);
});

test.each([
  undefined,
  { tasks: [], connections: 1, held: {} },
  { tasks: [], connections: [{ id: 'x', open: -1 }], held: [1] },
  { tasks: [], held: Array.from({ length: 10_000 }, String) },
])('a malformed report changes nothing: %#', async (report) => {
  const { world, send, passes, replicas } = build();
  const id = world.serve('web', { ports, labels: labels(), replicas: 2 });
  world.settle();
  send('n1', report as Partial<UsageReport>);
  await passes(1, id);
  expect(replicas(id)).toBe(2);
});

test.each(Array.from({ length: 8 }, (_, seed) => seed))(
  'connections that swing and jump, nodes that lie and fall silent: within bounds, without flapping: seed %i',
  async (seed) => {
    const random = randomOf(seed);
    const { world, pass, hold, replicas } = build();
    const id = world.serve('web', { ports, labels: labels() });
    world.settle();
    const [swing, periodMs] = [random() * 40, 60_000 * (2 + random() * 10)];
    const liar = random() < 0.5 ? 'n3' : '';
    let jump = 0;
    const counts: number[] = [];
    for (let n = 0; n < 240; n++) {
      if (random() < 0.02) jump = random() < 0.4 ? 0 : random() * 60;
      const load = jump * (1 + Math.sin((2 * Math.PI * world.now) / periodMs)) + swing * random();
      const isQuiet = jump === 0;
      await pass(id, (node) => {
        if (random() < 0.05) return undefined;
        if (node === liar) return random() < 0.5 ? 0 : Math.floor(random() * 1e12);
        return isQuiet ? 0 : Math.floor(load / nodes.length);
      });
      if (random() < 0.1) await hold(liar || 'n1', id);
      counts.push(replicas(id) ?? -1);
    }
    expect(Math.min(...counts)).toBeGreaterThanOrEqual(0);
    expect(Math.max(...counts)).toBeLessThanOrEqual(9);
    const steps = counts.slice(1).map((count, i) => Math.sign(count - (counts[i] ?? 0)));
    const turns = steps.filter((step) => step !== 0).filter((step, i, all) => step !== all[i - 1]);
    // it shrinks at most every five minutes
    expect(turns.length).toBeLessThanOrEqual(2 * (2_400_000 / 300_000) + 1);
  },
);
