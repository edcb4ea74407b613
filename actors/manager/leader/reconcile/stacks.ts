import { needsPlan, planStack } from '../../../../domain/interface/commands/releases/plan-stack.ts';
import { stackOf } from '../../../../domain/spec/labels/stack.ts';
import type { Applied } from '../../../../domain/store/changes.ts';
import type { ObjectReconciler } from './reconciler.ts';

/** Advances and reviews releases (the deploys and rollbacks of stacks), and expires the release histories of removed stacks. */
export const stacks: ObjectReconciler = {
  name: 'stacks',
  field: 'stack',
  all: (view) => Array.from(view.list('release'), ({ stack }) => stack),
  *keys(applied) {
    for (const change of applied) yield* stacksAffectedBy(change);
  },
  needsActor: needsPlan,
  plan: planStack,
  isGone: (view, stack) => !needsPlan(view, stack),
};

/**
 * Returns the names of the stacks that must be planned again after one of these changes:
 * - A release was created or deleted, or its `isUnapplied` has changed.
 * - A service was created or deleted, or its spec has changed. If it has moved to another stack, both stacks are affected.
 * - A task was created whose predecessors in its slot have exited (`exits`).
 */
function stacksAffectedBy({ kind, before, after }: Applied): readonly string[] {
  if (kind === 'release') {
    const isCreatedOrDeleted = !before || !after;
    if (isCreatedOrDeleted || before.isUnapplied !== after.isUnapplied)
      return [(after ?? before)?.stack ?? ''];
  }
  if (kind === 'service' && before?.spec !== after?.spec)
    return [before, after].flatMap((service) => stackOf(service?.spec.Labels) ?? []);
  if (kind === 'task' && !before && after?.exits) {
    const stack = stackOf(after.serviceLabels);
    if (stack !== undefined) return [stack];
  }
  return noStacks;
}

const noStacks: readonly string[] = [];
