import { expect, test } from '@jest/globals';
import { serviceHealthOf } from '../../../../domain/maintenance/service-health.ts';
import { progressOf } from '../../../../domain/releases/progress.ts';
import { serviceStatusOf } from '../../../../domain/releases/service-status.ts';
import { statusReportOf } from '../../../../domain/releases/status-report.ts';
import {
  type GivenService,
  type GivenTask,
  now,
  observed,
  running,
  storeWith,
  task,
  webIn,
} from './stored-service.ts';

interface Given extends GivenService {
  readonly isUpdateDue?: boolean;
}

/** Returns three tasks that each waited for 5 s and then ran for `runS`. The last one ended `endS` ago. */
const exits = (
  endS: number,
  state: GivenTask['state'] = 'failed',
  runS = 1,
): readonly GivenTask[] =>
  [0, 1, 2].map((n) => task(state, endS + (n + 1) * (5 + runS), endS + n * (5 + runS)));

const delayed = task('ready', 1, 1, { desired: 'ready' });
const unscheduled = task('pending', 1, 1, { err: 'no suitable node' });
const once = { policy: { Condition: 'none' } } as const;
const job = { mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } } };

test.each<[string, readonly GivenTask[], Given, string]>([
  ['all tasks run', [running(1)], {}, 'running'],
  ['no task is wanted', [], { desired: 0 }, 'running'],
  ['a surplus task runs', [running(9, { desired: 'remove' })], { desired: 0 }, 'stopping'],
  [
    'only a task that was scaled away runs',
    [unscheduled, running(99, { slot: 2, desired: 'remove' })],
    {},
    'pending',
  ],
  ['a task is prepared', [task('preparing', 1, 1)], {}, 'starting'],
  [
    'only the task of a lost node runs',
    [unscheduled, running(99, { desired: 'shutdown' })],
    {},
    'pending',
  ],
  [
    'an unhealthy member is kept on a node that is down',
    [running(99, { isStranded: true, reason: 'unhealthy' })],
    { node: 'down' },
    'pending',
  ],
  ['no node suits', [unscheduled], {}, 'pending'],
  [
    'a global task waits for its restart',
    [delayed],
    { mode: { Global: {} }, desired: 0 },
    'starting',
  ],
  ['a task has failed twice', [running(1), ...exits(6).slice(0, 2)], {}, 'running'],
  ['a loop waits for its restart', [delayed, ...exits(1)], {}, 'restart-loop'],
  ['a task of a loop happens to run', [running(1), ...exits(6)], {}, 'restart-loop'],
  ['a task has outlasted its loop', [running(11), ...exits(16)], {}, 'running'],
  ['a task of a slow loop runs', [running(40), ...exits(45, 'failed', 30)], {}, 'restart-loop'],
  ['a task has outlasted a slow loop', [running(61), ...exits(66, 'failed', 30)], {}, 'running'],
  ['a fix has just started', [running(0, { specVersion: 2 }), ...exits(6)], {}, 'running'],
  ['a missing image has arrived', [running(0), ...exits(6, 'rejected')], {}, 'running'],
  ['the failures are old', [running(1), ...exits(700)], {}, 'running'],
  ['each task exits with 0 at once', [running(1), ...exits(6, 'complete')], {}, 'restart-loop'],
  ['a worker exits with 0 now and then', [running(1), ...exits(6, 'complete', 30)], {}, 'running'],
  [
    'a long restart delay is a schedule',
    [delayed, ...exits(1, 'complete')],
    { policy: { Delay: 6e10 } },
    'starting',
  ],
  [
    'a loop was scaled away',
    [{ ...delayed, desired: 'shutdown' }, ...exits(1)],
    { desired: 0 },
    'running',
  ],
  [
    'a task has failed in the millisecond of its creation',
    [task('rejected', 1, 1), delayed],
    {},
    'starting',
  ],
  ['a task has exited for good', [task('complete', 9, 1)], once, 'exited'],
  ['a task has failed for good', [task('failed', 9, 1)], once, 'failed'],
  ['the attempts are used up', exits(1), { policy: { MaxAttempts: 2 } }, 'failed'],
  ['a drain has stopped a task for good', [task('shutdown', 9, 1)], once, 'stopped'],
  ['an update runs', [running(1)], { update: 'updating' }, 'updating'],
  ['a fix has yet to begin', [delayed, ...exits(1)], { isUpdateDue: true }, 'updating'],
  ['an update is paused', [running(1)], { update: 'paused' }, 'paused'],
  ['a rollback runs', [running(1)], { update: 'rollback_started' }, 'rolling-back'],
  ['a rollback has completed', [running(1)], { update: 'rollback_completed' }, 'rolled-back'],
  [
    'the old task outlived a start-first update',
    [task('failed', 9, 1), running(99)],
    { ...once, update: 'rollback_completed' },
    'rolled-back',
  ],
  [
    'the previous version loops',
    [running(1), ...exits(6)],
    { update: 'rollback_completed' },
    'restart-loop',
  ],
  ['a job is retried for ever', [running(1), ...exits(6)], job, 'restart-loop'],
  [
    'a job has attempts left',
    [running(1), ...exits(6)],
    { ...job, policy: { MaxAttempts: 6 } },
    'in-progress',
  ],
  ['a job runs', [running(1)], job, 'in-progress'],
  ['a job has completed after failures', [task('complete', 6, 0), ...exits(6)], job, 'completed'],
  ['a job has a schedule', [], { ...job, labels: { 'natswarm.schedule': '@daily' } }, 'scheduled'],
])('%s', (_, tasks, given, reason) => {
  expect(serviceStatusOf(observed(tasks, given), given.isUpdateDue).Reason).toBe(reason);
});

test('a paused update does not hide a restart loop', () => {
  const tasks = [running(1), ...exits(6)];
  expect(serviceStatusOf(observed(tasks, { update: 'paused' }))).toMatchObject({
    Reason: 'paused',
    TaskReason: 'restart-loop',
    Error: 'exit 1',
  });
});

test('a deploy waits while a task of a restart loop runs, and says why', () => {
  const tasks = [running(1), ...exits(6)];
  expect(progressOf(observed(tasks, {}))).toEqual({
    state: 'waiting',
    text: '1/1 running, restart loop (exit 1)',
  });
});

test.each([
  ['ready', 'stopping', 2],
  ['down', 'running', 1],
  ['removed', 'stopping', 2],
] as const)(
  'with a replaced task on a node that is %s, the status is %s',
  (node, Reason, Running) => {
    const tasks = [running(99, { desired: 'shutdown' }), running(9, { nodeId: 'n2' })];
    const store = storeWith(tasks, { node });
    expect(statusReportOf(store, webIn(store), now)).toMatchObject({
      Reason,
      Running,
    });
  },
);

const waiting = (state: GivenTask['state'], err: string): GivenTask => task(state, 2, 1, { err });

test.each<[string, readonly GivenTask[], Given]>([
  ['0/1 running (no health yet)', [waiting('starting', 'no health yet'), task('failed', 9, 3)], {}],
  [
    '1/1 running, updating (port in use)',
    [waiting('pending', 'port in use'), running(99)],
    { update: 'updating' },
  ],
  [
    '0/2 running (no health yet)',
    [
      waiting('starting', 'no health yet'),
      { ...delayed, slot: 2 },
      task('failed', 9, 3, { slot: 2 }),
    ],
    { desired: 2 },
  ],
  ['0/1 running (a task exited with code 0)', [delayed, ...exits(1, 'complete')], {}],
  ['1/1 running, after a crash (exit 1)', [running(1), task('failed', 20, 6)], {}],
])('a deploy names the cause: %s', (text, tasks, given) => {
  expect(progressOf(observed(tasks, given))).toEqual({ state: 'waiting', text });
});

test.each<[string, Given]>([
  ['global', { mode: { Global: {} }, desired: 0 }],
  ['replicated', {}],
])('a %s service does not run if its only task is on a node that is down', (_, given) => {
  const tasks = [running(60, { isStranded: true })];
  const store = storeWith(tasks, given);
  expect(serviceHealthOf(store, webIn(store), now).Runs).toBeUndefined();
});

test('a service does not run, even partly, through a task that was scaled away', () => {
  const tasks = [unscheduled, running(99, { slot: 2, desired: 'remove' })];
  const store = storeWith(tasks);
  expect(serviceHealthOf(store, webIn(store), now).Runs).toBeUndefined();
});
