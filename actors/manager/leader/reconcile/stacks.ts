import { needsPlan, planStack } from '../../../../domain/interface/commands/releases/plan-stack.ts';
import { stackOf } from '../../../../domain/spec/labels/stack.ts';
import type { ObjectReconciler } from './reconciler.ts';

/** Advances and reviews releases (the deploys and rollbacks of stacks), and expires the release histories of removed stacks. */
export const stacks: ObjectReconciler = {
  name: 'stacks',
  field: 'stack',
  all: (view) => Array.from(view.list('release'), ({ stack }) => stack),
  *keys(applied) {
    for (const { kind, before, after } of applied) {
      if (kind === 'release' && (!(before && after) || before.isUnapplied !== after.isUnapplied))
        yield (after ?? before)?.stack ?? '';
      if (kind === 'service' && before?.spec !== after?.spec)
        yield* [before, after].flatMap((one) => stackOf(one?.spec.Labels) ?? []);
      if (kind === 'task' && !before && after?.exits)
        yield* [stackOf(after.serviceLabels) ?? []].flat();
    }
  },
  needsActor: needsPlan,
  plan: planStack,
  isGone: (view, stack) => !needsPlan(view, stack),
};
