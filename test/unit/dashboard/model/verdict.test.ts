import { expect, test } from '@jest/globals';
import { fromWhole } from '../../../../dashboard/model/state.ts';
import {
  type Connection,
  signOf,
  tabTitle,
  verdictOf,
} from '../../../../dashboard/model/verdict.ts';
import { cellState } from '../../../../dashboard/model/protocol.ts';
import { empty, fine, medium, small } from '../../../support/page/scenes.ts';
import { type Draft, noon, wholeOf } from '../../../support/page/swarm.ts';

const live = { kind: 'live' } as const;
const verdict = (swarm: Draft, count = 0, connection: Connection = live) =>
  verdictOf({ state: fromWhole(wholeOf(swarm)), connection, count });

test('one sentence says whether all is well', () => {
  expect(verdict(fine())).toEqual({
    tone: 'calm',
    sign: 'well',
    title: 'No problems',
    more: '30 of 30 nodes ready, 403 of 403 tasks running',
  });
  expect(verdict(medium(), 1)).toMatchObject({ tone: 'wrong', title: '1 problem' });
  expect(verdict(medium(), 3)).toMatchObject({
    tone: 'wrong',
    sign: 'failed',
    title: '3 problems',
    more: '29 of 30 nodes ready, 396 of 400 tasks running',
  });
});

test('an update that rolls is named, and is not wrong', () => {
  expect(verdict(small())).toMatchObject({
    tone: 'calm',
    title: 'No problems',
    more: '3 of 3 nodes ready, 19 of 20 tasks running. web is being updated',
  });
});

test('a muted problem is counted, but raises no alarm', () => {
  const seen = { state: fromWhole(wholeOf(medium())), connection: live, muted: 1 };
  expect([1, 3].map((count) => verdictOf({ ...seen, count }))).toMatchObject([
    { tone: 'calm', title: '1 problem (1 muted)' },
    { tone: 'wrong', title: '3 problems (1 muted)' },
  ]);
});

test('a new swarm is ready', () => {
  expect(verdict(empty())).toMatchObject({
    title: 'Ready for your first service',
    more: '1 of 1 node ready',
  });
});

test('without a leader nothing else matters', () => {
  const swarm = medium();
  swarm.leader = undefined;
  swarm.nodes = swarm.nodes.map((node, i) =>
    i === 1 || i === 2 ? { ...node, manager: 'unreachable' } : node,
  );
  expect(verdict(swarm, 3)).toMatchObject({
    title: 'No leader',
    more: '1 of 3 managers reachable, 2 needed. Tasks keep running; nothing can be changed or replaced.',
  });
});

test('what is old says since when', () => {
  const connection = {
    kind: 'offline',
    since: new Date(2026, 2, 12, 14, 29, 40).getTime(),
    again: 5,
  } as const;
  expect(verdict(fine(), 0, connection)).toMatchObject({
    tone: 'wrong',
    title: 'Not connected',
    more: 'Last updated at 14:29:40. Retrying every 5 s.',
  });
});

test.each([
  ['locked', 'This manager is locked', 'calm'],
  ['worker', 'This node is a worker', 'calm'],
  ['outside', 'Not in a swarm', 'calm'],
  ['away', 'The daemon is not responding', 'wrong'],
  ['leaderless', 'No leader', 'wrong'],
] as const)('%s: %s', (state, title, tone) => {
  const status = { kind: 'status', state, at: noon, message: 'why' } as const;
  const connection: Connection = { kind: 'status', status };
  expect(verdictOf({ state: undefined, connection, count: 0 })).toMatchObject({ title, tone });
});

test('the past has its time, and the past tense', () => {
  const past = new Date(2026, 2, 12, 3, 4).getTime();
  const state = fromWhole(wholeOf(medium()));
  const seen = { state, connection: live, past };
  expect(verdictOf({ ...seen, count: 1 })).toMatchObject({
    tone: 'past',
    title: '03:04: 1 problem',
  });
  expect(verdictOf({ ...seen, count: 0 }).title).toBe('03:04: No problems');
});

test('a red tab is found among many', () => {
  expect(tabTitle(verdict(medium(), 3), 'production')).toBe('✕ 3 problems, production');
  expect(tabTitle(verdict(fine()), 'production')).toBe('■ No problems, production');
});

test('each state of a cell has a sign', () => {
  expect(signOf[cellState.waits]).toBe('waits');
  expect(new Set(signOf).size).toBe(7);
});
