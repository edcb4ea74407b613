import { describe, expect, test } from '@jest/globals';
import { inTimeOrder } from '../../../../dashboard/ui/lines.ts';
import { rowsOf } from '../../../../dashboard/ui/map/rows.ts';
import { failuresOf, outagesOf, tell } from '../../../../dashboard/ui/past/events.ts';
import { eventsSince } from '../../../../dashboard/ui/past/history.ts';
import { stateAt } from '../../../../dashboard/ui/past/replay.ts';
import { ageAt, shareOf, ticksOf } from '../../../../dashboard/ui/past/scale.ts';
import type { Server } from '../../../../dashboard/ui/server.ts';
import { fromWhole } from '../../../../dashboard/model/state.ts';
import { countRunning, countStates, distinctName } from '../../../../dashboard/model/tally.ts';
import type { PastEvent } from '../../../../dashboard/model/protocol.ts';
import { cellState } from '../../../../dashboard/model/protocol.ts';
import { medium, small } from '../../../support/page/scenes.ts';
import { DAY, HOUR, MINUTE, noon, serviceRow, wholeOf } from '../../../support/page/swarm.ts';

const newestFirst = (events: readonly PastEvent[]) => events.toSorted((a, b) => b.at - a.at);
const swarm = medium();
const state = fromWhole(wholeOf(swarm));
const events = newestFirst(swarm.events);

describe('in words', () => {
  const lines = tell(events, state).map(({ words, by }) => (by ? `${words} by ${by}` : words));

  test('changes, failures and nodes, the newest first', () => {
    expect(lines.slice(0, 5)).toEqual([
      'api.6 failed with exit code 1',
      'node-17 is down',
      'api.6 failed with exit code 1, 3 times',
      'api → 2.4.1 by client deployer',
      `search: 9 → 12 tasks by node ${swarm.nodes[0]?.id}`,
    ]);
    expect(lines).toContain('node-09 is ready again');
  });
  test('many failures of a service are one line', () => {
    expect(lines).toContain('transcode: 13 tasks failed');
  });
  test('services that change together are one line', () => {
    expect(lines).toContain('thumbs, upload → 2.20 by client deployer');
  });
  test('what natswarm writes down by itself is not told', () => {
    const event = { at: 1, kind: 'service', action: 'updated', id: 'x', name: 'x' } as const;
    expect(tell([event], state)).toEqual([]);
  });
});

test('failures by the minute, and when nodes were down', () => {
  const count = failuresOf(events).reduce((sum, each) => sum + each.count, 0);
  expect(count).toBe(events.filter(({ kind }) => kind === 'task').length);
  expect(outagesOf(events, noon - DAY, noon)).toEqual([
    { from: noon - 11 * MINUTE, to: noon },
    { from: noon - 11.5 * HOUR, to: noon - 11.4 * HOUR },
  ]);
});

test('the last hour has half of the strip, and both directions agree', () => {
  expect([0, HOUR, DAY].map(shareOf)).toEqual([1, 0.5, 0]);
  for (const age of [0, 7 * MINUTE, HOUR, 5 * HOUR, DAY])
    expect(ageAt(shareOf(age))).toBeCloseTo(age);
  const ticks = ticksOf(noon, true);
  expect(ticks.every(({ at }) => at > noon - DAY && at < noon)).toBe(true);
  expect(ticks.filter(({ at }) => at > noon - HOUR)).toHaveLength(6);
});

describe('the swarm as it was', () => {
  const at = noon - 20 * MINUTE;
  const then = stateAt(state, events, at);

  test('nodes, images and numbers of tasks are those of then', () => {
    expect(then.nodes[16]).toMatchObject({ name: 'node-17', state: 'ready' });
    expect(
      stateAt(state, events, noon - 24 * MINUTE).services.find((each) => each?.name === 'shop_api')
        ?.image,
    ).toBe('api:2.4.0');
    const before = stateAt(state, events, noon - 30 * MINUTE);
    const search = before.services.findIndex((each) => each?.name === 'shop_search');
    expect(before.services[search]?.wanted).toBe(9);
    expect(countRunning(before.cells)[search]).toBe(9);
  });
  test('a node that was down then is wrong then, and its tasks were lost', () => {
    const night = stateAt(state, events, noon - 11.45 * HOUR);
    expect(night.nodes[8]).toMatchObject({ state: 'down', since: noon - 11.5 * HOUR });
    expect(night.troubles).toContainEqual(
      expect.objectContaining({ title: 'node-09', what: 'was down' }),
    );
    const row = rowsOf(night, 'node').rows[8];
    expect(row?.cells.every((cell) => night.cells.state[cell] === cellState.lost)).toBe(true);
  });
  test('a task’s steps are taken back one by one', () => {
    const present = fromWhole(wholeOf(small()));
    const service = present.services[0];
    const step = (
      minutes: number,
      previousState: string | undefined,
      action: string,
    ): PastEvent => ({
      at: noon - minutes * MINUTE,
      kind: 'task',
      action,
      id: service?.id ?? '',
      name: 'shop_api',
      slot: 1,
      node: present.nodes[0]?.id ?? '',
      ...(previousState && { previousState }),
    });
    const steps = [
      step(1, 'starting', 'running'),
      step(2, 'pending', 'starting'),
      step(3, undefined, 'pending'),
      step(4, 'running', 'failed'),
    ];
    const stateOf = (minutes: number) => {
      const past = stateAt(present, steps, noon - minutes * MINUTE);
      return past.cells.state[
        past.cells.service.findIndex((each, i) => each === 0 && past.cells.slot[i] === 1)
      ];
    };
    expect([0.5, 1.5, 2.5, 5].map(stateOf)).toEqual([
      cellState.runs,
      cellState.starts,
      cellState.waits,
      cellState.runs,
    ]);
  });
  test('while a new task starts, the old one still runs; what was removed since is there again', () => {
    const present = fromWhole(wholeOf(small()));
    const id = present.services[0]?.id ?? '';
    const step = (
      minutes: number,
      task: string,
      previousState: string | undefined,
      action: string,
    ) =>
      ({
        at: noon - minutes * MINUTE,
        kind: 'task',
        action,
        id,
        name: 'shop_api',
        task,
        slot: 1,
        node: present.nodes[0]?.id ?? '',
        ...(previousState && { previousState }),
      }) as const;
    const gone = {
      kind: 'service',
      action: 'removed',
      id: 'gone',
      name: 'old',
      replicas: 1,
    } as const;
    const steps: readonly PastEvent[] = [
      { ...step(1, 'x', 'running', 'shutdown'), id: 'gone' },
      { ...gone, at: noon - 1.5 * MINUTE },
      step(2, 'new', 'starting', 'running'),
      step(3, 'old', 'running', 'shutdown'),
      step(4, 'new', 'pending', 'starting'),
      step(5, 'new', undefined, 'created'),
    ];
    const then = stateAt(present, steps, noon - 6 * MINUTE);
    const names = then.cells.service.map((service, i) => `${service}.${then.cells.slot[i]}`);
    expect(then.cells.state[names.indexOf('0.1')]).toBe(cellState.runs);
    expect(then.services.at(-1)).toMatchObject({ name: 'old', wanted: 1 });
    expect(countRunning(then.cells).at(-1)).toBe(1);
  });
  test('load is not kept, and marks of nodes that are down now are gone', () => {
    expect(then.load.size).toBe(0);
    expect(countStates(then.cells)[cellState.lost]).toBe(0);
  });
});

test('events come in pages; a gap, or too many, make them incomplete', async () => {
  const event = (at: number): PastEvent => ({
    at,
    kind: 'node',
    action: 'down',
    id: 'x',
    name: 'x',
  });
  const asked: string[] = [];
  const serverWith = (hasGap: boolean): Server =>
    ({
      get: async (path: string) => {
        asked.push(path);
        const isFirst = !path.includes('after=');
        return isFirst
          ? { events: [event(1)], next: 'b' }
          : { events: [event(2)], ...(hasGap && { hasGap }) };
      },
    }) as unknown as Server;
  const all = { events: [event(2), event(1)], isWhole: true };
  expect(await eventsSince(serverWith(false), { since: 1, most: 10 })).toEqual(all);
  expect(asked).toEqual(['events?since=1', 'events?since=1&after=b']);
  expect((await eventsSince(serverWith(true), { since: 1, most: 10 })).isWhole).toBe(false);
  expect((await eventsSince(serverWith(false), { since: 1, most: 1 })).isWhole).toBe(false);
});

test('a first join is neither an outage nor a recovery', () => {
  const node = { kind: 'node', id: 'n', name: 'new' } as const;
  const joined = [
    { ...node, at: noon, action: 'ready', previousState: 'unknown' },
    { ...node, at: noon - 1, action: 'created' },
  ];
  expect(tell(joined, state).map(({ words }) => words)).toEqual(['new joined']);
  for (const known of [joined, joined.slice(0, 1)])
    expect(outagesOf(known, noon - DAY, noon)).toEqual([]);
});

test('services with the same name in two stacks keep their stack', () => {
  const services = [
    serviceRow(['a', 'db', 1, '1'], 0),
    serviceRow(['b', 'db', 1, '1'], 1),
    serviceRow(['b', 'web', 1, '1'], 2),
  ];
  expect(services.map((service) => distinctName({ services }, service))).toEqual([
    'a_db',
    'b_db',
    'web',
  ]);
});

test('log lines of several tasks are shown in time order', () => {
  expect(inTimeOrder([{ at: 3 }, {}, { at: 1 }, { at: 4 }])).toEqual([
    { at: 1 },
    { at: 3 },
    {},
    { at: 4 },
  ]);
});
