/** Chooses the release to which a rollback returns. */
import { daemonFault } from '../../../common/errors.ts';
import { shellWord } from '../../../common/shell.ts';
import type { Release } from '../../../model/release.ts';
import { servicesOf } from '../../../releases/content.ts';
import { currentOf, historyOf, numberedReleasesOf, releasesOf } from '../../../releases/history.ts';
import { isFaulty, isStrandedRepeat } from '../../../releases/review.ts';
import type { View } from '../../../store/view.ts';
import type { Draft } from './draft.ts';
import { defaultTargetOf, recordDrift } from './record.ts';

/** Returns the stack's release with this number, or throws `NotFound`. */
export function requireRelease(view: View, stack: string, number: number): Release {
  const history = numberedReleasesOf(view, stack);
  const found = history.find((one) => one.number === number);
  if (found) return found;
  const numbers = history.map((one) => one.number).join(', ') || 'none';
  throw daemonFault(
    'NotFound',
    `stack ${stack} has no release ${number}; its releases: ${numbers}`,
  );
}

/**
 * Returns the stack's last deploy if it has left a working stack as it was, so that a default rollback has nothing to undo.
 * Such a deploy was never applied, or has repeated the current release and failed for lack of nodes.
 */
export function lastDeployWithoutEffect(
  view: View,
  stack: string,
  now: number,
): Release | undefined {
  const [last, current] = [releasesOf(view, stack).at(-1), currentOf(view, stack)];
  if (!last || !current || last.restores !== undefined) return undefined;
  const hadNoEffect = last.isUnapplied === true || isStrandedRepeat(view, last, now);
  const mayStay = hadNoEffect && servicesOf(view, stack).length > 0;
  return mayStay && !isFaulty(view, current, now) ? last : undefined;
}

/**
 * Returns the release number `to`, or by default the last one that ran well. Throws if there is none, or if it was never applied.
 * Drift that ran well is first recorded in the draft as releases, which can be targets too.
 */
export function rollbackTargetOf(draft: Draft, stack: string, to: number | undefined): Release {
  const current = currentOf(draft.view, stack);
  // The requested release is looked up first, because recording the drift may push it out of the history.
  const requested = historyOf(draft.view, stack).find(({ number }) => number === to);
  const driftReleases = recordDrift(draft, stack);
  const target =
    to === undefined
      ? current && defaultTargetOf(draft, current, driftReleases)
      : (requested ?? requireRelease(draft.view, stack, to));
  if (target === undefined)
    throw daemonFault(
      'FailedPrecondition',
      `stack ${stack} has no earlier good release; see "natswarm release ls ${shellWord(stack)}"`,
    );
  if (target.isUnapplied)
    throw daemonFault(
      'FailedPrecondition',
      `release ${to} was never applied; deploy it again instead`,
    );
  return target;
}
