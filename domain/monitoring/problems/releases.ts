import type { Service } from '../../model/objects.ts';
import type { Release } from '../../model/release.ts';
import { shellWord } from '../../common/shell.ts';
import { stackOf } from '../../spec/labels/stack.ts';
import { historyOf, isGood, releasesOf } from '../../releases/history.ts';
import { gateOf } from '../../releases/standing.ts';
import type { View } from '../../store/view.ts';
import { listed } from '../../common/words.ts';
import { failureText, lastFailure } from '../../orchestration/planners/failure.ts';
import type { Found } from './problem.ts';

/**
 * How long a failed release (a stack's deploy or rollback) is reported after its end, ms. During `alerting`, the problem raises an alert.
 * Afterwards it is only a notice, until the stack's next release or until `shown` has passed.
 */
const timeMs = { alerting: 10 * 60_000, shown: 86_400_000 } as const;

/** Finds failed deploys: each stack's last release that changed it, and a later one that failed before it could change anything. */
export const releaseProblems = (view: View, now: number): readonly Found[] =>
  [...new Set(Array.from(view.list('release'), ({ stack }) => stack))].flatMap((stack) => {
    const lastApplied = historyOf(view, stack).at(-1);
    const newest = releasesOf(view, stack).at(-1);
    if (lastApplied === undefined) return [];
    const unapplied = newest?.isUnapplied && !lastApplied.removedAt ? [newest] : [];
    return [lastApplied, ...unapplied].flatMap((release) => problemOf(view, release, now));
  });

/**
 * Returns the problem of a failed release. There is no problem if the release is too old, its stack was removed, or its updates only wait
 * by design. `undone` is set if the release was rolled back after its failure. `isUnapplied` is set if it never changed the stack.
 */
function problemOf(view: View, release: Release, now: number): readonly Found[] {
  const { id, stack, number, outcome, failure, undone, endedAt = now, removedAt, meta } = release;
  const hasFailed = outcome === 'failed' || outcome === 'rolled-back';
  if (!hasFailed || !failure || removedAt || now - endedAt >= timeMs.shown) return [];
  const services = (release.isUnapplied ? [] : failure.services).flatMap(
    ({ name }) => view.serviceByName(name) ?? [],
  );
  // Updates that wait by design, such as for their window or a canary, have only outlasted the release's timeout and may still succeed.
  if (!undone && services.length > 0 && services.every((one) => gateOf(view, one, now))) return [];
  const tasksSinceRelease = services
    .flatMap((one) => [...view.tasksOfService(one.id)])
    .filter((task) => task.meta.createdAt >= meta.createdAt);
  const failedTask = lastFailure(tasksSinceRelease);
  const [firstService] = failure.services;
  const summary = `${listed(failure.services.map(({ name }) => name))} ${failure.what}`;
  const detail = failedTask ? failureText(failedTask) : firstService?.text;
  const [what, { text: advice, ...action }] = verdictOn(view, release);
  const isOld = now - endedAt >= timeMs.alerting;
  const severityField = isOld ? { severity: 'notice' as const } : {};
  // The text of a task that waits for its volume may advise giving up data, which an alert must never do.
  const quotesVolumeWait = firstService?.awaitsVolume && !failedTask;
  const alertField = quotesVolumeWait
    ? { alertText: `${summary}: a task was waiting for a node with its volume. ${advice}` }
    : {};
  return [
    {
      ...action,
      kind: 'release-failed',
      stack,
      ...severityField,
      subjects: [`release-failed/${id}`],
      name: `Release ${number} of ${stack}`,
      what,
      since: endedAt,
      why: `${summary}: ${detail}. ${advice}`,
      ...alertField,
      next: `natswarm release ls ${shellWord(stack)}`,
      causes: undone ? [] : services.flatMap((one) => [`update/${one.id}`, `service/${one.id}`]),
    },
  ];
}

/** What to do about a problem, as a text and as the fields of its action. */
export interface Advice extends Pick<Found, 'stack' | 'remedy'> {
  readonly text: string;
}

function verdictOn(view: View, release: Release): readonly [what: string, advice: Advice] {
  if (release.outcome === 'rolled-back') {
    const text = 'The stack has its previous services again. Fix the cause, and deploy again.';
    return ['was rolled back', { text }];
  }
  if (release.undone) return ['was only partly rolled back', { text: 'Deploy a fix.' }];
  return ['has failed', fixAdvice(view, release)];
}

/**
 * Returns the advice for a failed release. The advice names no release to return to, because that target depends on what other commands
 * have changed in the stack by the time of the rollback.
 */
function fixAdvice(view: View, release: Release): Advice {
  const { stack, number, content, failure, isUnapplied } = release;
  // A "good" release is one to which a rollback may return. A failed one is good if only services that it did not change have failed.
  if (isGood(release))
    return {
      text: `The changes of release ${number} were kept, because it has failed only for unchanged services that already lacked replicas. Repair those services.`,
    };
  if (isUnapplied) return { text: 'Nothing was changed. Fix the cause, and try again.' };
  if (!historyOf(view, stack).some(isGood)) return { text: 'Deploy a fix.' };
  const isMix = content.services.length > (failure?.services.length ?? 0);
  const others = isMix ? `The other services of ${stack} keep release ${number}. ` : '';
  const text = `${others}Deploy a fix, or return to the last good release with natswarm release rollback ${shellWord(stack)}.`;
  return { text, stack, remedy: 'release-rollback' };
}

/**
 * Returns the advice for a service whose update is part of a failed or unfinished release, and otherwise undefined. The advice concerns the
 * whole stack, because rolling back only this service would leave a mix of two versions.
 */
export function stackAdviceFor(view: View, { spec, changedAt = 0 }: Service): Advice | undefined {
  const release = historyOf(view, stackOf(spec.Labels) ?? '').at(-1);
  if (release === undefined || release.undone) return undefined;
  const { failure, meta, endedAt = Number.POSITIVE_INFINITY } = release;
  // A stopped update is about to fail its release, but the leader may record that only seconds later.
  if (failure === undefined && release.endedAt !== undefined) return undefined;
  const isCause = failure?.services.some(({ name }) => name === spec.Name) === true;
  // A release ends with its first failure, so it does not name the updates that fail later.
  const isChangedByIt = !failure?.isExcused && changedAt >= meta.createdAt && changedAt <= endedAt;
  return isCause || isChangedByIt ? fixAdvice(view, release) : undefined;
}

/**
 * Reports whether a rollback of the service's stack has dealt with a problem that began at `beganAt`. Nothing else would resolve such a
 * problem. The last release was either rolled back after its failure (`undone`), or is itself a rollback (`restores`).
 */
export function isUndone(view: View, { spec }: Service, beganAt = 0): boolean {
  const { undone, restores, endedAt } = historyOf(view, stackOf(spec.Labels) ?? '').at(-1) ?? {};
  const wasRolledBack = (undone ?? restores) !== undefined;
  // A release that has not ended yet covers every problem so far.
  const beganBeforeItsEnd = beganAt <= (endedAt ?? beganAt);
  return wasRolledBack && beganBeforeItsEnd;
}
