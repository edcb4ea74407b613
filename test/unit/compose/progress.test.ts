import { expect, test } from '@jest/globals';
import { exitedServices, progressOf } from '../../../domain/stacks/progress.ts';
import type { ApiService, ApiTask } from '../../../domain/model/docker-api.ts';

const service = (
  RunningTasks: number,
  condition = 'any',
  more: Partial<ApiService> = {},
): ApiService => ({
  ID: 's',
  Version: { Index: 1 },
  Spec: { Name: 'web', Mode: {}, TaskTemplate: { RestartPolicy: { Condition: condition } } },
  ServiceStatus: { RunningTasks, DesiredTasks: 2 },
  ...more,
});
const task = (Slot: number, State: string, CreatedAt = '1', Err = ''): ApiTask => ({
  ServiceID: 's',
  Slot,
  CreatedAt,
  Status: { State, Err },
});

test.each<[string, ApiService, readonly ApiTask[], object]>([
  ['all run', service(2), [], { state: 'done', text: '2/2 running' }],
  [
    'one fails and is tried again',
    service(1),
    [task(1, 'running'), task(2, 'rejected', '1', 'no such image')],
    { state: 'waiting', text: '1/2 running (no such image)' },
  ],
  [
    'one that has failed is started again',
    service(1),
    [
      task(1, 'running', '2'),
      task(1, 'failed', '1', 'old'),
      task(2, 'preparing', '2'),
      task(2, 'failed', '1', 'exit 1'),
    ],
    { state: 'waiting', text: '1/2 running (exit 1)' },
  ],
  [
    'the newest task of a slot counts',
    service(0, 'none'),
    [task(1, 'failed', '1'), task(1, 'complete', '2'), task(2, 'complete')],
    { state: 'done', text: '0/2 running, 2 complete' },
  ],
  [
    'a task that is not replaced fails',
    service(1, 'none'),
    [task(1, 'running'), task(2, 'failed', '1', 'exit 1')],
    { state: 'failed', text: 'failed (exit 1)' },
  ],
  [
    'an update runs',
    service(2, 'any', { UpdateStatus: { State: 'updating' } }),
    [],
    { state: 'waiting', text: '2/2 running, updating' },
  ],
  [
    'an update is paused',
    service(2, 'any', { UpdateStatus: { State: 'paused', Message: 'update paused' } }),
    [],
    { state: 'failed', text: 'update paused' },
  ],
])('%s', (_, shown, tasks, expected) => {
  expect(progressOf(shown, tasks, { now: 0 })).toEqual(expected);
});

test('a job has not failed because its last run but one failed on another node', () => {
  const plain = service(0, 'none');
  const job = (Index: number, CompletedTasks: number): ApiService => ({
    ...plain,
    Spec: { ...plain.Spec, Mode: { ReplicatedJob: {} } },
    JobStatus: { JobIteration: { Index } },
    ServiceStatus: { RunningTasks: 0, DesiredTasks: 0, CompletedTasks },
  });
  const failed = { ...task(0, 'failed', '1', 'exit 1'), NodeID: 'a', JobIteration: {} };
  const complete = { ...task(0, 'complete', '2'), NodeID: 'b', JobIteration: { Index: 1 } };
  expect(progressOf(job(0, 0), [failed], { now: 0 })).toEqual({
    state: 'failed',
    text: 'failed (exit 1)',
  });
  expect(progressOf(job(1, 0), [failed], { now: 0 })).toEqual({
    state: 'waiting',
    text: '0/1 complete',
  });
  expect(progressOf(job(1, 1), [failed, complete], { now: 0 })).toMatchObject({ state: 'done' });
});

test.each<[string, readonly ApiTask[], boolean]>([
  ['any', [task(1, 'complete')], false],
  ['on-failure', [task(1, 'complete')], true],
  ['on-failure', [task(1, 'failed')], false],
  ['on-failure', [task(1, 'complete', '1'), task(1, 'preparing', '2')], false],
  ['none', [task(1, 'failed')], true],
])('with the restart condition %s, %j has exited for good: %s', (condition, tasks, hasExited) => {
  const names = exitedServices([service(1, condition)], tasks).map(({ name }) => name);
  expect(names).toEqual(hasExited ? ['web'] : []);
});
