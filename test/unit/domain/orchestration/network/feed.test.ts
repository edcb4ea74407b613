import { describe, expect, test } from '@jest/globals';
import { limits } from '../../../../../domain/common/limits.ts';
import type { TaskRow } from '../../../../../domain/model/network-rows.ts';
import type { Change } from '../../../../../domain/store/changes.ts';
import type { FedNode } from './feed.ts';
import { FeedWorld } from './feed.ts';
import { patchTask, put, status } from './state.ts';
import { fullTest } from '../../../../support/full-test.ts';
import { sample } from '../../../../support/tier.ts';

const ingress = put.network('ing', 9, { Ingress: true });
const nodes = ['n1', 'n2', 'n3'];
const cluster = [
  put.cluster(),
  put.network('net', 1),
  put.network('other', 2),
  ...nodes.map((id) => put.node(id)),
];

async function build(...more: readonly Change[]): Promise<FeedWorld> {
  const world = await FeedWorld.begin([...cluster, ...more]);
  for (const id of nodes) world.join(id);
  await world.go(200);
  return world;
}
const held = (world: FeedWorld, id: string): readonly string[] =>
  [...(world.nodes.get(id)?.netplane.tables.keys() ?? [])].toSorted();
const row = (world: FeedWorld, nodeId: string, taskId: string): TaskRow | undefined =>
  world.nodes.get(nodeId)?.netplane.tables.get('net')?.get(`task/${taskId}`) as TaskRow | undefined;

describe('nodes are told of their networks', () => {
  test('from their first task on them to their last', async () => {
    const world = await build(ingress);
    expect(nodes.map((id) => held(world, id))).toEqual([['ing'], ['ing'], ['ing']]);
    await world.commit(put.task('t1', 'n1', ['net']), put.task('t2', 'n2', ['net', 'other']));
    await world.go(100);
    expect(nodes.map((id) => held(world, id))).toEqual([
      ['ing', 'net'],
      ['ing', 'net', 'other'],
      ['ing'],
    ]);
    expect(world.differences()).toEqual([]);
    await world.commit(patchTask('t2', { status: status('shutdown') }));
    await world.go(100);
    expect(held(world, 'n2')).toEqual(['ing']);
    expect(world.differences()).toEqual([]);
    await world.commit({ op: 'delete', kind: 'network', id: 'ing' });
    await world.go(100);
    expect(nodes.map((id) => held(world, id))).toEqual([['net', 'nodes'], ['nodes'], ['nodes']]);
  });

  test('a new leader sends nothing that they have', async () => {
    const tasks = Array.from({ length: 2_000 }, (_, i) => put.task(`t${i}`, 'n1', ['ing']));
    const world = await build(ingress, ...tasks);
    const all = [...world.nodes.values()];
    const whole = all.map(({ bytes }) => bytes);
    expect(Math.min(...whole)).toBeGreaterThan(10_000);
    await world.lead();
    // of which they have not heard
    await world.commit(patchTask('t7', { isServing: true }));
    for (const { tables } of all) tables.setSession(true);
    await world.go(500);
    expect(world.differences()).toEqual([]);
    for (const [i, { bytes }] of all.entries()) expect(bytes - (whole[i] ?? 0)).toBeLessThan(2_000);
  });

  fullTest('a large table comes in parts', async () => {
    const world = await build();
    for (let part = 0; part < 6; part++)
      await world.commit(
        ...Array.from({ length: 5_000 }, (_, i) => put.task(`t${part}x${i}`, 'n1', ['net'])),
      );
    await world.commit(put.task('last', 'n2', ['net']));
    await world.go(5_000);
    expect(world.differences()).toEqual([]);
    const { largest, messages } = world.nodes.get('n2') as FedNode;
    expect(largest).toBeLessThan(limits.assignPartBytesMax);
    expect(messages).toBeLessThan(100);
  });

  test('and a deposed leader is not heard', async () => {
    const world = await build(put.task('t1', 'n1', ['net']));
    world.epoch += 1;
    await world.commit(patchTask('t1', { isServing: true }));
    world.epoch -= 1;
    expect(row(world, 'n1', 't1')?.isServing).toBe(false);
  });
});

test.each(sample([1, 2, 3, 4, 5, 6, 7, 8], 3))(
  'whatever gets lost or breaks, nodes come to do as the state says (seed %i)',
  async (seed) => {
    const world = await FeedWorld.begin([...cluster, ingress], seed);
    const { random, network } = world;
    for (const id of nodes) world.join(id);
    network.lossRate = 0.1;
    for (let step = 0; step < 300; step++) {
      const id = `t${random.int(1, 15)}`;
      const node = world.nodes.get(random.pick(nodes)) as FedNode;
      const change =
        world.store.task(id) === undefined
          ? put.task(id, node.id, random.chance(0.5) ? ['net'] : ['other', 'ing'])
          : random.chance(0.2)
            ? ({ op: 'delete', kind: 'task', id } as const)
            : patchTask(id, { isServing: random.chance(0.5) ? true : undefined });
      await world.commit(change);
      if (random.chance(0.03)) node.crash();
      if (random.chance(0.03)) world.leader.crash();
      if (random.chance(0.03)) node.bus.bounce(random.between(10, 2_000));
      if (random.chance(0.02)) {
        node.kill();
        node.start();
      }
      if (random.chance(0.02)) {
        await world.lead();
        for (const { tables } of world.nodes.values()) tables.setSession(true);
      }
      await world.go(random.int(0, 50));
    }
    network.lossRate = 0;
    await world.go(46_000, () => world.differences().length === 0);
    expect(world.differences()).toEqual([]);
  },
);

describe('a task serves', () => {
  const tasks = nodes.map((id, i) => put.task(`t${i + 1}`, id, ['net']));
  /** Until it resolves, ms. */
  async function msOf(world: FeedWorld, done: Promise<void>): Promise<number> {
    const since = world.clock.now();
    let isDone = false;
    void done.then(() => (isDone = true));
    await world.go(30_000, () => isDone);
    expect(isDone).toBe(true);
    return world.clock.now() - since;
  }
  const scope = new AbortController().signal;

  test('when all nodes on its networks know', async () => {
    const world = await build(...tasks);
    const place = world.nodes.get('n1')!.place('t1');
    expect(await msOf(world, place.serve(true, scope))).toBeLessThan(100);
    for (const id of nodes) expect(row(world, id, 't1')?.isServing).toBe(true);
    expect(world.store.task('t1')?.isServing).toBe(true);
    expect(await msOf(world, place.serve(false, scope))).toBeLessThan(100);
    for (const id of nodes) expect(row(world, id, 't1')?.isServing).toBe(false);
  });

  test('no more when it is to stop, without a record for it', async () => {
    const world = await build(...tasks);
    const place = world.nodes.get('n1')!.place('t1');
    await msOf(world, place.serve(true, scope));
    const done = world.leader.committer.propose(() => ({
      changes: [patchTask('t1', { desired: 'shutdown' })],
      result: undefined,
    }));
    await world.go(5, () => world.store.task('t1')?.desired === 'shutdown');
    const { index } = world.store;
    await msOf(world, place.serve(false, scope));
    for (const id of nodes) expect(row(world, id, 't1')?.isServing).toBe(false);
    expect(world.store.index).toBe(index);
    await done;
  });

  test('though a message gets lost', async () => {
    const world = await build(...tasks);
    const { bus } = world.nodes.get('n3')!;
    bus.isDeaf = true;
    const serving = world.nodes.get('n1')!.place('t1').serve(true, scope);
    await world.go(100);
    bus.isDeaf = false;
    expect(await msOf(world, serving)).toBeLessThan(500);
    expect(row(world, 'n3', 't1')?.isServing).toBe(true);
  });

  test('and a node whose engine is away is told, too: it is down, and hears', async () => {
    const world = await build(...tasks);
    const down = { state: 'down', message: 'the engine does not answer', addr: '' } as const;
    await world.commit({
      op: 'patch',
      kind: 'node',
      id: 'n3',
      fields: { status: down, engineAwaySince: 1 },
    });
    const { bus } = world.nodes.get('n3')!;
    bus.isDeaf = true;
    const serving = world.nodes.get('n1')!.place('t1').serve(true, scope);
    await world.go(100);
    bus.isDeaf = false;
    await msOf(world, serving);
    expect(row(world, 'n3', 't1')?.isServing).toBe(true);
  });

  test('a node that does not answer is waited for once, until it answers again', async () => {
    const world = await build(...tasks);
    const [n1, , n3] = nodes.map((id) => world.nodes.get(id)!);
    n3!.bus.isDeaf = true;
    const first = await msOf(world, n1!.place('t1').serve(true, scope));
    expect(first).toBeGreaterThan(2_900);
    expect(first).toBeLessThan(3_100);
    expect(await msOf(world, world.nodes.get('n2')!.place('t2').serve(true, scope))).toBeLessThan(
      100,
    );
    n3!.bus.isDeaf = false;
    await world.go(46_000, () => world.differences().length === 0);
    expect(await msOf(world, n3!.place('t3').serve(true, scope))).toBeLessThan(100);
    expect(world.differences()).toEqual([]);
  });

  test('as soon as there is a leader; a stop waits for none', async () => {
    const world = await build(...tasks);
    const place = world.nodes.get('n1')!.place('t1');
    world.leader.process.kill();
    let isServing = false;
    const serving = place.serve(true, scope).then(() => (isServing = true));
    await world.go(10_000);
    expect(isServing).toBe(false);
    await world.lead();
    await world.go(2_000);
    await serving;
    expect(row(world, 'n2', 't1')?.isServing).toBe(true);
    world.leader.process.kill();
    expect(await msOf(world, place.serve(false, scope))).toBeLessThan(1_100);
  });

  test('only by the word of its own node', async () => {
    const world = await build(...tasks);
    const [n1, n2] = nodes.map((id) => world.nodes.get(id)!);
    await msOf(world, n1!.place('t1').serve(true, scope));
    const foreign = n2!.place('t1');
    await msOf(world, foreign.serve(false, scope));
    expect(world.store.task('t1')?.isServing).toBe(true);
  });

  test('many share what it costs', async () => {
    const many = Array.from({ length: 200 }, (_, i) => put.task(`m${i}`, 'n1', ['net']));
    const world = await build(...tasks, ...many);
    const n1 = world.nodes.get('n1')!;
    const [records, messages] = [world.store.index, n1.messages];
    const all = many.map((_, i) => n1.place(`m${i}`).serve(true, scope));
    await msOf(
      world,
      Promise.all(all).then(() => undefined),
    );
    expect(world.store.index - records).toBeLessThan(10);
    expect(n1.messages - messages).toBeLessThan(10);
  });
});
