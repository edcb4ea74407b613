import { expect, test } from '@jest/globals';
import type { ApiService, ApiTask } from '../../../../domain/model/docker-api.ts';
import { progressOf } from '../../../../domain/stacks/progress.ts';
import { extentOf } from '../../../../domain/stacks/run-watch.ts';
import { serviceStatusOf } from '../../../../domain/stacks/service-status.ts';
import { storedStatusOf } from '../../../../domain/stacks/stored-status.ts';
import { nodeDraft, taskDraft, World } from '../commands/helpers.ts';
import { body } from '../spec/helpers.ts';

const now = Date.UTC(2026, 0, 1);
const ago = (seconds: number): string => new Date(now - seconds * 1_000).toISOString();

/** A task of slot 1 that was created, and reached its state, so many seconds ago. */
const task = (
  State: string,
  created: number,
  changed: number,
  more: Partial<ApiTask> = {},
): ApiTask => ({
  ServiceID: 's',
  Slot: 1,
  NodeID: 'n',
  CreatedAt: ago(created),
  UpdatedAt: ago(changed),
  DesiredState: ['failed', 'rejected', 'complete', 'shutdown'].includes(State)
    ? 'shutdown'
    : 'running',
  Spec: { Image: 'a' },
  Status: { State, ...(State === 'failed' && { Err: 'exit 1' }) },
  ...more,
});
/** Three tasks that each waited for 5 s and then ran for `runS`; the last ended `endS` ago. */
const exits = (endS: number, State = 'failed', runS = 1): readonly ApiTask[] =>
  [0, 1, 2].map((n) => task(State, endS + (n + 1) * (5 + runS), endS + n * (5 + runS)));
const running = (seconds: number, more: Partial<ApiTask> = {}): ApiTask =>
  task('running', seconds + 5, seconds, more);

interface Given {
  readonly mode?: ApiService['Spec']['Mode'];
  readonly policy?: ApiService['Spec']['TaskTemplate']['RestartPolicy'];
  readonly labels?: Record<string, string>;
  readonly update?: string;
  readonly desired?: number;
  readonly isBehind?: boolean;
}
const count = (tasks: readonly ApiTask[], state: string): number =>
  tasks.filter(({ Status }) => Status.State === state).length;
const service = (tasks: readonly ApiTask[], given: Given): ApiService => ({
  ID: 's',
  Version: { Index: 1 },
  Spec: {
    Name: 'web',
    Labels: given.labels ?? {},
    Mode: given.mode ?? { Replicated: {} },
    TaskTemplate: { RestartPolicy: given.policy ?? {} },
  },
  ServiceStatus: {
    RunningTasks: count(tasks, 'running'),
    DesiredTasks: given.desired ?? 1,
    CompletedTasks: count(tasks, 'complete'),
  },
  ...(given.update && { UpdateStatus: { State: given.update } }),
});

const delayed = task('ready', 1, 1, { DesiredState: 'ready' });
const unscheduled = task('pending', 1, 1, {
  Status: { State: 'pending', Err: 'no suitable node' },
});
const once = { policy: { Condition: 'none' } };
const job = { mode: { ReplicatedJob: {} } };

test.each<[string, readonly ApiTask[], Given, string]>([
  ['all tasks run', [running(1)], {}, 'running'],
  ['no task is wanted', [], { desired: 0 }, 'running'],
  ['a surplus task runs', [running(9, { DesiredState: 'remove' })], { desired: 0 }, 'stopping'],
  [
    'only a task that was scaled away runs',
    [unscheduled, running(99, { Slot: 2, DesiredState: 'remove' })],
    {},
    'pending',
  ],
  ['a task is prepared', [task('preparing', 1, 1)], {}, 'starting'],
  [
    'only the task of a lost node runs',
    [unscheduled, running(99, { DesiredState: 'shutdown' })],
    {},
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
  ['a fix has just started', [running(0, { Spec: { Image: 'b' } }), ...exits(6)], {}, 'running'],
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
    [{ ...delayed, DesiredState: 'shutdown' }, ...exits(1)],
    { desired: 0 },
    'running',
  ],
  ['times are invalid', exits(1).map((one) => ({ ...one, UpdatedAt: 'x' })), {}, 'pending'],
  ['a task has exited for good', [task('complete', 9, 1)], once, 'exited'],
  ['a task has failed for good', [task('failed', 9, 1)], once, 'failed'],
  ['the attempts are used up', exits(1), { policy: { MaxAttempts: 2 } }, 'failed'],
  ['a drain has stopped a task for good', [task('shutdown', 9, 1)], once, 'stopped'],
  ['an update runs', [running(1)], { update: 'updating' }, 'updating'],
  ['a fix has yet to begin', [delayed, ...exits(1)], { isBehind: true }, 'updating'],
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
  expect(serviceStatusOf(service(tasks, given), tasks, { ...given, now }).Reason).toBe(reason);
});

test('a paused update does not hide a restart loop', () => {
  const tasks = [running(1), ...exits(6)];
  expect(serviceStatusOf(service(tasks, { update: 'paused' }), tasks, { now })).toMatchObject({
    Reason: 'paused',
    TaskReason: 'restart-loop',
    Error: 'exit 1',
  });
});

test('a deploy waits while a task of a restart loop runs, and says why', () => {
  const tasks = [running(1), ...exits(6)];
  expect(progressOf(service(tasks, {}), tasks, { now })).toEqual({
    state: 'waiting',
    text: '1/1 running, restart loop (exit 1)',
  });
});

test.each([
  ['ready', 'stopping', 2],
  ['down', 'running', 1],
] as const)(
  'with a replaced task on a node that is %s, the status is %s',
  (state, Reason, Running) => {
    const object = nodeDraft('n2', { status: { state, message: '', addr: '' } });
    const world = new World({ op: 'put', kind: 'node', object });
    const serviceId = world.create(body());
    const own = { serviceId, spec: world.service(serviceId).spec.TaskTemplate };
    const tasks = [
      taskDraft('old', { ...own, nodeId: 'n2', desired: 'shutdown' }),
      taskDraft('new', own),
    ];
    world.apply(tasks.map((one) => ({ op: 'put', kind: 'task', object: one })));
    expect(storedStatusOf(world.store, world.service(serviceId), now)).toMatchObject({
      Reason,
      Running,
    });
  },
);

const waiting = (State: string, Err: string): ApiTask =>
  task(State, 2, 1, { Status: { State, Err } });

test.each<[string, readonly ApiTask[], Given]>([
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
      { ...delayed, Slot: 2 },
      task('failed', 9, 3, { Slot: 2 }),
    ],
    { desired: 2 },
  ],
  ['0/1 running (a task exited with code 0)', [delayed, ...exits(1, 'complete')], {}],
  ['1/1 running, after a crash (exit 1)', [running(1), task('failed', 20, 6)], {}],
])('a deploy names the cause: %s', (text, tasks, given) => {
  expect(progressOf(service(tasks, given), tasks, { now })).toEqual({ state: 'waiting', text });
});

test.each<[string, Given]>([
  ['global', { mode: { Global: {} }, desired: 0 }],
  ['replicated', {}],
])('a %s service does not run if its only task is on a node that is down', (_, given) => {
  const tasks = [running(60, { Status: { State: 'running', Reason: 'stranded' } })];
  const web = service([], given);
  expect(extentOf(web, tasks, serviceStatusOf(web, tasks, { now }), now)).toBeUndefined();
});

test('a service does not run, even partly, through a task that was scaled away', () => {
  const tasks = [unscheduled, running(99, { Slot: 2, DesiredState: 'remove' })];
  const web = service(tasks, {});
  expect(extentOf(web, tasks, serviceStatusOf(web, tasks, { now }), now)).toBeUndefined();
});
