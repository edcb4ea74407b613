import { expect, test } from '@jest/globals';
import type { Service, Task } from '../../../../../domain/model/objects.ts';
import { jobStateOf } from '../../../../../domain/orchestration/scheduler/job-state.ts';
import type { TaskState } from '../../../../../domain/common/task-state.ts';

const job = {
  id: 'migrate',
  specVersion: 1,
  spec: { Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } } },
} as Service;

const working = { state: 'working' };
const failed = { state: 'failed', error: 'exit 1' };

test.each<
  [string, attempts: number, tasks: readonly (readonly [TaskState, restarts: number])[], object]
>([
  ['runs', 0, [['running', 0]], working],
  [
    'has failed and is restarted',
    0,
    [
      ['failed', 0],
      ['starting', 1],
    ],
    failed,
  ],
  [
    'has failed, and only the next task is left',
    0,
    [['running', 1]],
    { state: 'failed', error: 'a task has failed' },
  ],
  [
    'has failed, and the next task was successful',
    0,
    [
      ['failed', 0],
      ['complete', 1],
    ],
    { state: 'complete' },
  ],
  [
    'has attempts left',
    2,
    [
      ['failed', 0],
      ['failed', 1],
      ['running', 2],
    ],
    working,
  ],
  [
    'has none left',
    2,
    [
      ['failed', 0],
      ['failed', 1],
      ['failed', 2],
    ],
    failed,
  ],
])('a job that %s', (_, MaxAttempts, states, state) => {
  const tasks = states.map(
    ([state, restarts], n) =>
      ({
        id: `t${n}`,
        slot: 0,
        run: 1,
        desired: 'complete',
        restarts,
        spec: { RestartPolicy: { Condition: 'any', MaxAttempts } },
        status: { state, at: 0, message: state, ...(state === 'failed' && { err: 'exit 1' }) },
      }) as unknown as Task,
  );
  expect(jobStateOf({ tasksOfService: () => tasks }, job)).toEqual(state);
});

const lost = { state: 'failed', error: 'a task has lost its node, and is not restarted' };
const replicated = { ReplicatedJob: { MaxConcurrent: 2, TotalCompletions: 2 } };
const everywhere = { GlobalJob: {} };

test.each<[object, string, object]>([
  [replicated, '0 complete, 1 lost', lost],
  [replicated, '0 complete, 1 lost, 1 running', working],
  [everywhere, '0 complete, 1 running', working],
  [everywhere, '0 lost, 1 running', working],
  [everywhere, '0 complete, 1 complete', { state: 'complete' }],
  [everywhere, '0 complete, 1 lost', { state: 'complete' }],
  [everywhere, '0 lost', lost],
])('a job %j with the slots %s', (Mode, slots, expected) => {
  const tasks = slots.split(', ').map((text) => {
    const [slot, state] = text.split(' ');
    return {
      slot: Number(slot),
      nodeId: `n${slot}`,
      run: 1,
      desired: state === 'lost' ? 'shutdown' : 'complete',
      spec: {},
      status: { state: state === 'lost' ? 'running' : state },
    } as Task;
  });
  const service = { ...job, spec: { Mode } } as Service;
  expect(jobStateOf({ tasksOfService: () => tasks }, service)).toEqual(expected);
});
