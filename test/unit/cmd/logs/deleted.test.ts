import { expect, test } from '@jest/globals';
import { DeletedTasks, mayHaveLostTasks } from '../../../../cmd/logs/deleted-tasks.ts';
import type { LogTarget } from '../../../../cmd/logs/selection.ts';
import type { TaskState } from '../../../../domain/common/task-state.ts';

const at = (minute: number): string => new Date(minute * 60_000).toISOString();

/** Counts for a period that ends at minute 10. Each step is an event's action and minute; `before` is the task's state at the start. */
function count(
  before: TaskState,
  steps: string,
  target: LogTarget = { stack: 'shop' },
  listed: readonly string[] = [],
  name = 'shop_web',
): number {
  const deleted = new DeletedTasks([target], 10 * 60_000, new Set(listed));
  let state = before;
  for (const [action, minute] of steps.split(', ').map((step) => step.split(' '))) {
    const previousState = state;
    if (action !== 'removed') state = action as TaskState;
    const service = { id: 's', name };
    const task = { id: 't', service, stack: 'shop', slot: 2, image: '', desiredState: '' };
    const data = { ...task, state, previousState, isNewState: state !== previousState };
    deleted.add({ type: `natswarm.task.${action}`, time: at(Number(minute)), data });
  }
  return deleted.counts.get('shop_web') ?? 0;
}

test.each<[string, TaskState, string, number]>([
  ['ran within the period', 'ready', 'starting 1, failed 2, removed 20', 1],
  ['ran throughout the period', 'running', 'shutdown 15, removed 15', 1],
  ['was removed with its node', 'running', 'removed 5', 1],
  ['still exists', 'ready', 'starting 1, failed 2', 0],
  ['ended before the period', 'failed', 'removed 5', 0],
  ['ended before the period, and got a shutdown request in it', 'failed', 'failed 4, removed 5', 0],
  ['started after the period', 'ready', 'starting 11, failed 12, removed 13', 0],
  ['never started', 'pending', 'shutdown 1, removed 2', 0],
])('deleted logs: a task that %s', (_, before, steps, expected) => {
  expect(count(before, steps)).toBe(expected);
});

test('a failed task that has left its slot but is still kept does not count', () => {
  expect(count('running', 'failed 2, removed 5', { stack: 'shop' }, ['t'])).toBe(0);
});

test('an expired job counts for its template', () => {
  const job = `shop_web-${'a'.repeat(26)}`;
  expect(count('running', 'complete 2, removed 5', { service: 'shop_web' }, [], job)).toBe(1);
});

test('only the selected tasks count', () => {
  const targets = [
    { service: 'shop_web' },
    { service: 'shop_web', slot: '2' },
    { service: 'shop_web', slot: '1' },
    { service: 'shop_web', task: 'other' },
    { stack: 'blog' },
  ];
  expect(targets.map((target) => count('running', 'removed 5', target))).toEqual([1, 1, 0, 0, 0]);
});

test('without events, a slot whose oldest task is younger than its service suggests deleted tasks', () => {
  const guess = (created: readonly number[], from: number, to: number): boolean =>
    mayHaveLostTasks(
      { CreatedAt: at(0) },
      created.map((minute) => ({
        ServiceID: 's',
        Slot: 1,
        CreatedAt: at(minute),
        Status: { State: 'failed' },
      })),
      { from: from * 60_000, to: to * 60_000 },
    );
  expect(guess([30, 40], 0, 60)).toBe(true);
  expect(guess([0, 40], 0, 60)).toBe(false);
  expect(guess([30, 40], 35, 60)).toBe(false);
  expect(guess([30, 40], 0, 20)).toBe(false);
});
