// How often readers get lines, and what they get who come late, come back or look at another swarm. On a virtual clock.

import { beforeEach, expect, test } from '@jest/globals';
import { WatchFeed } from '../../../../api/watch/feed.ts';
import type { Changes, Whole } from '../../../../api/watch/rows.ts';
import { aNode, aTask, FakeSwarm, nodeId, wall } from '../../../support/api.ts';
import { settle } from '../../../support/settle.ts';
import { VirtualClock } from '../../../../simulation/virtual-clock.ts';

let clock: VirtualClock;
let swarm: FakeSwarm;
let feed: WatchFeed;
let looks: number;
let closing: AbortController;

beforeEach(() => {
  clock = new VirtualClock();
  swarm = new FakeSwarm();
  looks = 0;
  closing = new AbortController();
  const read = swarm.read.bind(swarm);
  swarm.read = () => {
    looks += 1;
    return read();
  };
  let streams = 0;
  feed = new WatchFeed({
    swarm,
    turns: { next: () => Promise.resolve() },
    clock,
    wallNow: () => wall + clock.now(),
    newStream: () => `s${++streams}`,
    nodeMetrics: () => Promise.resolve({}),
    log: () => undefined,
    closing: closing.signal,
  });
});

/** Lets time pass, in steps in which promises go on. */
async function pass(ms: number): Promise<void> {
  const end = clock.now() + ms;
  await settle();
  while (clock.step(end)) await settle();
  clock.advance(end - clock.now());
}

class Reader {
  readonly lines: { readonly at: number; readonly line: Whole | Changes }[] = [];
  isOver = false;
  readonly close: () => void;

  constructor(from?: { readonly stream: string; readonly index: number }) {
    const write = (text: string): void => {
      for (const line of text.split('\n').slice(0, -1))
        this.lines.push({ at: clock.now(), line: JSON.parse(line) as Whole | Changes });
    };
    this.close = feed.open({ write, end: () => (this.isOver = true) }, from);
  }
  get last(): Whole | Changes | undefined {
    return this.lines.at(-1)?.line;
  }
}

const addTask = (slot: number): void =>
  swarm.apply({ op: 'put', kind: 'task', object: aTask({ id: `task${slot}`, slot }) });

test('nothing is computed while nobody reads', async () => {
  await pass(60_000);
  addTask(2);
  await pass(60_000);
  expect([looks, swarm.watchers]).toEqual([0, 0]);
  const reader = new Reader();
  await pass(100);
  expect(reader.last?.kind).toBe('whole');
  reader.close();
  await pass(60_000);
  const before = looks;
  addTask(3);
  await pass(600_000);
  expect([looks, swarm.watchers]).toEqual([before, 0]);
});

test('a change comes soon, and many changes come as four lines a second', async () => {
  const reader = new Reader();
  await pass(5_000);
  const count = reader.lines.length;
  const began = clock.now();
  addTask(2);
  await pass(250);
  expect(reader.lines.length).toBe(count + 1);
  expect((reader.lines.at(-1)?.at ?? 0) - began).toBeLessThan(100);
  const busy = clock.now();
  for (let slot = 3; slot < 203; slot++) {
    addTask(slot);
    await pass(10);
  }
  const lines = reader.lines.filter(({ at }) => at > busy);
  expect(lines.length).toBeGreaterThanOrEqual(6);
  expect(lines.length).toBeLessThanOrEqual(8);
  await pass(500);
  const cells = reader.lines.flatMap(({ line }) =>
    line.kind === 'changes' ? (line.cells ?? []) : [],
  );
  expect(cells).toHaveLength(201);
});

test('a line without news comes every 3 s, and all readers get the same lines', async () => {
  const first = new Reader();
  await pass(2_000);
  const second = new Reader();
  await pass(60_000);
  const kinds = first.lines.map(({ line }) => line.kind);
  expect(kinds.filter((kind) => kind === 'whole')).toHaveLength(1);
  expect(kinds.length).toBeGreaterThanOrEqual(20);
  expect(kinds.length).toBeLessThanOrEqual(23);
  expect(second.lines.slice(1)).toEqual(first.lines.slice(1).slice(-(second.lines.length - 1)));
});

test('a reader that comes back gets what it has missed; from another stream it gets everything', async () => {
  const reader = new Reader();
  await pass(1_000);
  const whole = reader.last as Whole;
  reader.close();
  addTask(2);
  await pass(5_000);
  const again = new Reader(whole);
  const other = new Reader({ ...whole, stream: 'of another manager' });
  const old = new Reader({ ...whole, index: whole.index - 1 });
  await pass(100);
  const cells = again.lines.flatMap(({ line }) => (line.kind === 'changes' ? line.cells : []));
  expect(cells).toContainEqual([1, 0, 2, 0, 0, expect.any(Number)]);
  expect([other.last?.kind, old.last?.kind]).toEqual(['whole', 'whole']);
});

test('without a leader the state stays as it was; a node that is no manager now ends its readers', async () => {
  const reader = new Reader();
  await pass(1_000);
  expect((reader.last as Whole).swarm.leader).toBe(0);
  swarm.leaderId = () => '';
  swarm.read = () => Promise.reject(new Error('no leader'));
  await pass(2_000);
  const changes = reader.last as Changes;
  expect(changes.swarm).toBeDefined();
  expect(changes.swarm?.leader).toBeUndefined();
  expect(reader.isOver).toBe(false);
  swarm.state = 'inactive';
  await pass(2_000);
  expect(reader.isOver).toBe(true);
});

test('what is wrong is told once, and again when it is over', async () => {
  const reader = new Reader();
  await pass(1_000);
  const down = { status: { state: 'down', message: '', addr: '10.0.0.1' } } as const;
  swarm.apply({ op: 'patch', kind: 'node', id: nodeId, fields: down });
  await pass(60_000);
  const told = reader.lines.flatMap(({ line }) =>
    line.kind === 'changes' && line.troubles !== undefined ? [line.troubles] : [],
  );
  expect(told.at(-1)).toContainEqual(
    expect.objectContaining({ kind: 'node-down', nodes: [0], title: 'host1' }),
  );
  swarm.apply({ op: 'patch', kind: 'node', id: nodeId, fields: { status: aNode().status } });
  await pass(60_000);
  expect(reader.lines.findLast(({ line }) => line.troubles !== undefined)?.line.troubles).toEqual(
    [],
  );
});

test('a new reader does not get a problem that was solved a moment ago', async () => {
  const kindsWith = async (state: 'down' | 'ready'): Promise<string[] | undefined> => {
    const status = { ...aNode().status, state };
    swarm.apply({ op: 'patch', kind: 'node', id: nodeId, fields: { status } });
    const reader = new Reader();
    await pass(300);
    reader.close();
    return reader.lines[0]?.line.troubles?.map(({ kind }) => kind);
  };
  expect(await kindsWith('down')).toContain('node-down');
  expect(await kindsWith('ready')).not.toContain('node-down');
});

test('the load of nodes comes together every 10 s, and is only listened to while somebody reads', async () => {
  expect(swarm.loads.size).toBe(0);
  const reader = new Reader();
  await pass(1_000);
  const say = (id: string, cpu: number): void => {
    for (const listener of swarm.loads) listener(id, { cpu, memory: 0.5, disk: 0.25 });
  };
  for (let second = 0; second < 30; second++) {
    say(nodeId, second / 100);
    say('a node that is gone', 1);
    await pass(1_000);
  }
  const loads = reader.lines.flatMap(({ line }) => (line.load?.length ? [line.load] : []));
  expect(loads.length).toBeGreaterThanOrEqual(2);
  expect(loads.length).toBeLessThanOrEqual(4);
  expect(loads.every((load) => load.length === 1 && load[0]?.[0] === 0)).toBe(true);
  const late = new Reader();
  await pass(100);
  expect((late.last as Whole).load).toEqual([[0, 0.29, 0.5, 0.25]]);
  late.close();
  reader.close();
  await pass(60_000);
  expect(swarm.loads.size).toBe(0);
});

test('the API can close at any time', async () => {
  const reader = new Reader();
  await pass(1_000);
  closing.abort();
  await pass(100);
  expect([reader.isOver, swarm.watchers]).toEqual([true, 0]);
});
