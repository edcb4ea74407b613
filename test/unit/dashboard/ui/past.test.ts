import { describe, expect, test } from '@jest/globals';
import { inTimeOrder } from '../../../../dashboard/ui/lines.ts';
import { failuresOf, outagesOf, eventLinesOf } from '../../../../dashboard/ui/past/events.ts';
import { ageAt, shareOf, ticksOf } from '../../../../dashboard/ui/past/scale.ts';
import { fromWhole } from '../../../../dashboard/model/state.ts';
import { distinctName } from '../../../../dashboard/model/tally.ts';
import type { PastEvent } from '../../../../dashboard/model/protocol.ts';
import { medium } from '../../../support/page/scenes.ts';
import { DAY, HOUR, MINUTE, noon, serviceRow, wholeOf } from '../../../support/page/swarm.ts';

const newestFirst = (events: readonly PastEvent[]) => events.toSorted((a, b) => b.at - a.at);
const swarm = medium();
const state = fromWhole(wholeOf(swarm));
const events = newestFirst(swarm.events);

describe('in words', () => {
  const lines = eventLinesOf(events, state).map(({ words, by }) =>
    by ? `${words} by ${by}` : words,
  );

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
    expect(eventLinesOf([event], state)).toEqual([]);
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

test('a first join is neither an outage nor a recovery', () => {
  const node = { kind: 'node', id: 'n', name: 'new' } as const;
  const joined = [
    { ...node, at: noon, action: 'ready', previousState: 'unknown' },
    { ...node, at: noon - 1, action: 'created', name: '', words: 'joined as a worker' },
  ];
  expect(eventLinesOf(joined, state).map(({ words }) => words)).toEqual(['new joined as a worker']);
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
