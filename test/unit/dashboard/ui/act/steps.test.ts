import { expect, test } from '@jest/globals';
import { buttonOf, rollbackTitle, stepsOf } from '../../../../../dashboard/ui/act/steps.ts';
import type { Preview } from '../../../../../dashboard/model/protocol.ts';

const none: Preview = {
  version: 1,
  command: '',
  created: [],
  removed: [],
  replaced: [],
  waiting: [],
  reasons: [],
  counts: { created: 0, removed: 0, replaced: 0, waiting: 0 },
};
const nodeOf = (id: string): string => `node-${id}`;

test('what would happen, in words', () => {
  const preview = {
    ...none,
    created: [
      { name: 'web.7', to: '4' },
      { name: 'web.8', to: '21' },
    ],
    waiting: [
      { name: 'web.9', from: '1', why: 'no suitable node (insufficient resources on 3 nodes)' },
    ],
    replaced: [{ name: 'web.1', from: '1', to: '2' }],
    counts: { ...none.counts, created: 2, waiting: 1, replaced: 812 },
    reasons: ['waiting for the update window'],
  };
  expect(stepsOf(preview, nodeOf)).toEqual([
    '2 tasks will start: web.7 on node-4, web.8 on node-21',
    '812 tasks will be replaced: web.1 from node-1 to node-2 …',
    '1 task will be pending: web.9',
    'no suitable node (insufficient resources on 3 nodes)',
    'waiting for the update window',
  ]);
});

test('where nothing changes it says so', () => {
  expect(stepsOf(none, nodeOf)).toEqual(['No task changes']);
});

test('the button says what it does', () => {
  expect(buttonOf({ do: 'scale', service: 'x', replicas: 8 })).toBe('Scale to 8');
  expect(buttonOf({ do: 'drain', node: 'x' })).toBe('Drain');
});

test.each([
  [{ image: 'shop/web:1@sha256:0' }, 'Roll back to 1'],
  [{ image: 'shop/old:2' }, 'Roll back to shop/old:2'],
  [{ image: `shop/web:2@sha256:${'a'.repeat(64)}` }, 'Roll back to 2@sha256:aaaaaaaaaaaa'],
  [{ replicas: 0 }, 'Roll back to 0 tasks'],
  [{ fields: ['Env', 'Args', 'User', 'Dir'] }, 'Roll back Env, Args, User and 1 more'],
  [
    { image: 'shop/web:1', replicas: 1, fields: ['Env'] },
    'Roll back to 1, 1 task, with earlier Env',
  ],
  [{}, 'Roll back (no changes)'],
])('the button of a rollback says what it changes: %j', (changes, title) => {
  expect(rollbackTitle({ fields: [], ...changes }, 'shop/web:2@sha256:b')).toBe(title);
});
