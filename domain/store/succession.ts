import { assert } from '../common/assert.ts';
import type { Task } from '../model/objects.ts';
import { taskStateRank } from '../common/task-state.ts';
import type { Applied } from './changes.ts';
import { assertCopyRules } from './homes.ts';

/**
 * Checks that a task stays in its place and that its states only advance. Plans check it where they change a task, and the
 * leader again before it writes the change, because a record that is in the log must be applied, whatever it contains.
 */
export function assertAdvances(before: Task, after: Task): void {
  const isSamePlace =
    before.serviceId === after.serviceId &&
    before.slot === after.slot &&
    (before.nodeId === after.nodeId || before.nodeId === '');
  const isForward =
    taskStateRank[after.desired] >= taskStateRank[before.desired] &&
    taskStateRank[after.status.state] >= taskStateRank[before.status.state];
  if (!isSamePlace || !isForward) assert(false, `task ${before.id} cannot become ${show(after)}`);
}

const show = ({ nodeId, slot, desired, status }: Task): string =>
  `${status.state}/${desired} in slot ${slot} on node ${nodeId || '(none)'}`;

/** Checks what one change of a leader's draft does to an object. */
export function assertSuccession({ kind, before, after }: Applied): void {
  if (kind === 'home' && after !== undefined) assertCopyRules(before, after);
  if (before === undefined || after === undefined) return;
  if (kind === 'task') assertAdvances(before, after);
  else if (kind === 'service' && after.specVersion < before.specVersion)
    assert(false, `service ${before.id} cannot go back to version ${after.specVersion}`);
}
