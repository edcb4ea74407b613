import { expect, test } from '@jest/globals';
import { finalExitsOf, progressOf } from '../../../../domain/releases/progress.ts';
import { type GivenService, type GivenTask, observed, running, task } from './stored-service.ts';

const second = { slot: 2 };
const both = [running(99), running(99, second)];
const once = { policy: { Condition: 'none' } } as const;

test.each<[string, readonly GivenTask[], GivenService, object]>([
  ['all run', both, {}, { state: 'done', text: '2/2 running' }],
  [
    'one fails and is tried again',
    [running(99), task('rejected', 2, 1, { ...second, err: 'no such image' })],
    {},
    { state: 'waiting', text: '1/2 running (no such image)' },
  ],
  [
    'one that has failed is started again',
    [
      running(99),
      task('failed', 120, 110, { err: 'old' }),
      task('preparing', 2, 1, second),
      task('failed', 9, 3, second),
    ],
    {},
    { state: 'waiting', text: '1/2 running (exit 1)' },
  ],
  [
    'the newest task of a slot counts',
    [task('failed', 20, 10), task('complete', 9, 1), task('complete', 9, 1, second)],
    once,
    { state: 'done', text: '0/2 running, 2 complete' },
  ],
  [
    'a task that is not replaced fails',
    [running(99), task('failed', 9, 1, second)],
    once,
    { state: 'failed', text: 'failed (exit 1)' },
  ],
  [
    'an update runs',
    both,
    { update: 'updating' },
    { state: 'waiting', text: '2/2 running, updating' },
  ],
  ['an update is paused', both, { update: 'paused' }, { state: 'failed', text: 'update paused' }],
  [
    'the replaced task of a node that is down does not count as running',
    [
      running(99, { desired: 'shutdown' }),
      task('pending', 2, 1, { nodeId: '', err: 'no suitable node' }),
      running(99, { ...second, nodeId: 'n2' }),
    ],
    { node: 'down' },
    { state: 'waiting', text: '1/2 running (no suitable node)' },
  ],
])('%s', (_, tasks, given, expected) => {
  expect(progressOf(observed(tasks, { desired: 2, ...given }))).toEqual(expected);
});

test('a job has not failed because its last run but one failed on another node', () => {
  const mode = { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } };
  const progressIn = (run: number, ...tasks: GivenTask[]) =>
    progressOf(observed(tasks, { ...once, mode, run }));
  const failed = task('failed', 20, 10, { run: 1 });
  const complete = task('complete', 9, 1, { run: 2, nodeId: 'n2' });
  expect(progressIn(1, failed)).toEqual({ state: 'failed', text: 'failed (exit 1)' });
  expect(progressIn(2, failed)).toEqual({ state: 'waiting', text: '0/1 complete' });
  expect(progressIn(2, failed, complete)).toMatchObject({ state: 'done' });
});

test.each([
  ['any', [task('complete', 9, 1)], false],
  ['on-failure', [task('complete', 9, 1)], true],
  ['on-failure', [task('failed', 9, 1)], false],
  ['on-failure', [task('complete', 9, 3), task('preparing', 2, 1)], false],
  ['none', [task('failed', 9, 1)], true],
] as const)(
  'with the restart condition %s, %j has exited for good: %s',
  (Condition, tasks, hasExited) => {
    expect(finalExitsOf(observed(tasks, { policy: { Condition } })) !== undefined).toBe(hasExited);
  },
);
