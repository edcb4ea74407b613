import { expect, test } from '@jest/globals';
import { changeEvent } from '../../../../api/clients/change-event.ts';
import type { Task } from '../../../../domain/model/objects.ts';
import { aTask } from '../../../support/api.ts';

const inState = (state: Task['status']['state'], desired: Task['desired']): Task =>
  aTask({ status: { ...aTask().status, state }, desired });
const actionOf = (before: Task, after: Task | undefined): string | undefined =>
  changeEvent({ kind: 'task', id: before.id, before, after })?.action;

test.each(['failed', 'complete', 'rejected', 'shutdown', 'orphaned'] as const)(
  'a task that ends as %s is told of once, though it is given up afterwards',
  (state) => {
    const running = inState('running', 'running');
    expect(actionOf(running, inState(state, 'running'))).toBe(state);
    expect(actionOf(inState(state, 'running'), inState(state, 'shutdown'))).toBeUndefined();
    expect(actionOf(inState(state, 'shutdown'), inState(state, 'remove'))).toBeUndefined();
    expect(actionOf(inState(state, 'remove'), undefined)).toBe('removed');
  },
);

test('that a running task is to stop is told', () => {
  expect(actionOf(inState('running', 'running'), inState('running', 'shutdown'))).toBe('running');
});
