import { expect, test } from '@jest/globals';
import { find, momentIn } from '../../../../dashboard/ui/find.ts';
import { fromWhole } from '../../../../dashboard/model/state.ts';
import { filesOf } from '../../../support/page/details.ts';
import { large, medium } from '../../../support/page/scenes.ts';
import { idOf, wholeOf } from '../../../support/page/swarm.ts';

const swarm = medium();
const state = fromWhole(wholeOf(swarm));
const now = new Date(2026, 2, 12, 14, 32).getTime();
const labels = (words: string) =>
  find(words, state, filesOf(swarm), now).map(({ kind, label }) => `${kind} ${label}`);

test('whole names come first, then beginnings, then parts', () => {
  expect(labels('web')).toEqual(['service web']);
  expect(labels('log').slice(0, 2)).toEqual(['service login', 'service logs']);
  expect(labels('NODE-17')).toEqual(['node node-17']);
});

test('tasks, networks, addresses, secrets and versions are found', () => {
  expect(labels('api.6')).toEqual(['task api.6']);
  expect(labels('shop_api.6')).toEqual(['task api.6']);
  expect(labels('edge')).toContain('network edge');
  expect(labels('10.0.4.27')).toEqual(['node node-17']);
  expect(labels('db-pass')).toEqual(['secret db-password']);
  expect(labels('2.4.1')).toEqual(['service api']);
});

test('a time shows the swarm as it was', () => {
  const at = new Date(2026, 2, 12, 3, 4).getTime();
  expect(find('3:04', state, [], now)).toEqual([expect.objectContaining({ kind: 'time', at })]);
  expect(momentIn('23:10', now)).toBe(new Date(2026, 2, 11, 23, 10).getTime());
  expect(momentIn('yesterday 3:04', now)).toBe(new Date(2026, 2, 11, 3, 4).getTime());
  expect(momentIn('2026-03-01 08:00', now)).toBe(new Date(2026, 2, 1, 8).getTime());
  for (const words of ['25:00', '3:99', '2026-04-01 08:00', 'web', '304'])
    expect(momentIn(words, now)).toBeUndefined();
});

test('a thousand nodes are searched at once, and few are shown', () => {
  const found = find('fra', fromWhole(wholeOf(large())), [], now);
  expect(found).toHaveLength(9);
  expect(found[0]).toMatchObject({
    label: 'fra-a-001',
    view: { kind: 'node', id: idOf('node', 0) },
  });
});

test('what has no such name is not found', () => {
  expect(labels('<script>')).toEqual([]);
});
