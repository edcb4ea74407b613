import { expect, test } from '@jest/globals';
import { find, momentIn, taskIdIn } from '../../../../dashboard/ui/find.ts';
import type { PageTask } from '../../../../dashboard/model/protocol.ts';
import { fromWhole } from '../../../../dashboard/model/state.ts';
import { filesOf } from '../../../support/page/details.ts';
import { large, medium } from '../../../support/page/scenes.ts';
import { idOf, wholeOf } from '../../../support/page/swarm.ts';

const swarm = medium();
const state = fromWhole(wholeOf(swarm));
const now = new Date(2026, 2, 12, 14, 32).getTime();
const labels = (words: string) =>
  find(words, state, { files: filesOf(swarm) }, now).map(({ kind, label }) => `${kind} ${label}`);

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
  expect(find('3:04', state, { files: [] }, now)).toEqual([
    expect.objectContaining({ kind: 'time', at }),
  ]);
  expect(momentIn('23:10', now)).toBe(new Date(2026, 2, 11, 23, 10).getTime());
  expect(momentIn('yesterday 3:04', now)).toBe(new Date(2026, 2, 11, 3, 4).getTime());
  expect(momentIn('2026-03-01 08:00', now)).toBe(new Date(2026, 2, 1, 8).getTime());
  for (const words of ['25:00', '3:99', '2026-04-01 08:00', '2026-02-30 08:00', 'web', '304'])
    expect(momentIn(words, now)).toBeUndefined();
});

test('a thousand nodes are searched at once, and few are shown', () => {
  const found = find('fra', fromWhole(wholeOf(large())), { files: [] }, now);
  expect(found).toHaveLength(9);
  expect(found[0]).toMatchObject({
    label: 'fra-a-001',
    view: { kind: 'node', id: idOf('node', 0) },
  });
});

test('Docker’s names and IDs are found', () => {
  expect(labels('shop_api')).toEqual(['service api']);
  expect(labels('SHOP_sea')).toEqual(['service search']);
  expect(labels(idOf('node', 16).slice(0, 12))).toEqual(['node node-17']);
  const global = swarm.services.find(({ mode }) => mode === 'global');
  for (const node of [idOf('node', 0), 'node-01'])
    expect(labels(`${global?.name}.${node}`)).toEqual([
      expect.stringMatching(/^task \w+ on node-01$/),
    ]);
});

test('a task is found by its ID or its container’s name, if the server knows it', () => {
  const service = swarm.services.find(({ name }) => name === 'shop_api')?.id ?? '';
  const task = { id: 'abcdefghijklmnop', service, slot: 6 } as PageTask;
  const found = (words: string) => find(words, state, { files: [], task }, now).length;
  const names = ['abcdefghijkl', 'shop_api.6.abc', 'api.6.abcdefghijklmnop', 'shop_api.7.abc'];
  expect(names.map(taskIdIn)).toEqual(['abcdefghijkl', 'abc', 'abcdefghijklmnop', 'abc']);
  expect(names.map(found)).toEqual([1, 1, 1, 0]);
  for (const words of ['web', 'web.3', 'a.b.../swarm', 'a.b.c?d'])
    expect(taskIdIn(words)).toBeUndefined();
});

test.each([
  [6, 'shop_api.6.abcdefghijkl@node-01'],
  [6, 'shop_api.6.abcdefghijkl@h3.example.com    | '],
  [0, 'shop_api.0.abcdefghijkl@node-01'],
])('a task in slot %i is found as docker service logs prints it: %s', (slot, words) => {
  const service = swarm.services.find(({ name }) => name === 'shop_api')?.id ?? '';
  const task = { id: 'abcdefghijklmnop', service, slot, node: idOf('node', 0) } as PageTask;
  expect(taskIdIn(words)).toBe('abcdefghijkl');
  expect(find(words, state, { files: [], task }, now)).toMatchObject([{ kind: 'task' }]);
});

test.each(['<script>', 'web.99', 'web.0', 'shop_api.06', 'shop_api.6.unknown'])(
  '%s does not exist, and is not found',
  (words) => expect(labels(words)).toEqual([]),
);
