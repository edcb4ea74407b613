import { limits } from '../../../common/limits.ts';
import type { Release, ReleaseWork, StackContent } from '../../../model/release.ts';
import { withImageOf } from '../../../orchestration/images/with-image.ts';
import type { Plan } from '../../../orchestration/planners/plan.ts';
import { referencesOf } from '../../../spec/dependency.ts';
import { clusterNetworks } from '../../../spec/networks.ts';
import { newestOf } from '../../../releases/content.ts';
import { Draft, inAnyOrder } from './draft.ts';
import { isExcused } from '../../../releases/excuses.ts';
import { planExpiry } from '../../../releases/expiry.ts';
import { historyOf, unfinishedOf } from '../../../releases/history.ts';
import {
  deadlineOf,
  endRelease,
  inStates,
  noContent,
  releaseTimeMs,
  trackStability,
  watchRelease,
} from '../../../releases/plan-release.ts';
import { Restore } from './restore.ts';
import { failedImagesOf, restoreImages } from './restore-images.ts';
import { isProgressing, serviceStandings } from '../../../releases/standing.ts';
import { type Change, patchOf } from '../../../store/changes.ts';
import type { Context, View } from '../../../store/view.ts';
import { removeCommandFor } from '../dependency.ts';
import { networkRemove } from '../network.ts';

/**
 * Advances the stack's unfinished release by one step.
 * If no release is unfinished, it reviews the last release, or expires the history of a removed stack.
 */
export function planStack(view: View, stack: string, ctx: Context): Plan {
  const release = unfinishedOf(view, stack);
  if (release === undefined) return planExpiry(view, stack, ctx.now);
  const { deadline, changes } = deadlineOf(view, release, ctx.now);
  const step = stepOf(view, { ...release, deadline }, ctx);
  return { changes: [...changes, ...step], wakeAt: ctx.now + releaseTimeMs.poll };
}

/**
 * Returns the next changes of an unfinished release. The meaning of its `deadline` depends on the phase:
 * - While the release runs, the deadline is when it times out.
 * - After it has failed, the deadline is when the automatic rollback may begin.
 * - During that rollback, the deadline is when to stop waiting for the services.
 */
function stepOf(view: View, release: Release, ctx: Context): readonly Change[] {
  const { content, outcome, undone, work, deadline = 0 } = release;
  // `undone` is set once the automatic rollback has begun. This comes first, because the rollback of a first release removes all its
  // services, which would look like a removed stack below.
  if (undone) return watchUndo(view, release, ctx);
  // somebody has removed the stack, and a rollback must not bring it back
  if (!content.services.some(({ id }) => view.service(id)))
    return [endRelease(release, 'cancelled', ctx.now)];
  if (outcome === 'running') return watchRelease(view, release, ctx.now);
  // The release has failed. The rollback waits, so that clients can read the logs of the failed tasks before it replaces them.
  return ctx.now < deadline || release.fetch
    ? []
    : undo(view, release, work?.before ?? noContent, ctx);
}

/** Begins the automatic rollback of a failed release to the content `before`. */
function undo(view: View, release: Release, before: StackContent, ctx: Context): readonly Change[] {
  const draft = new Draft(view, ctx);
  const shipped = release.work?.shipped;
  const { steps, refusals } = shipped
    ? restoreImages(draft, failedImagesOf(view, release, before, shipped), withImageOf)
    : new Restore(draft, release.stack, before);
  const undone = { steps, errors: refusals.map(({ message }) => message) };
  return [
    ...draft.changes,
    patchOf('release', release.id, { undone, deadline: ctx.now + releaseTimeMs.undo }),
  ];
}

/** Waits for the automatic rollback of a failed release to converge. Then it removes what the release created, and ends the release. */
function watchUndo(view: View, release: Release, ctx: Context): readonly Change[] {
  const { id, undone, work, deadline = 0 } = release;
  // An excused service is one that the release did not change, so there is nothing to restore.
  const unconverged = inStates(
    serviceStandings(view, release, ctx.now),
    'waiting',
    'failed',
  ).filter(({ name }) => !isExcused(view, release, name, ctx.now));
  // `work.broken` lists the services that did not run before the release. They may never run, so each is awaited only while it progresses.
  const awaited = unconverged.filter(
    ({ name }) => !work?.broken?.includes(name) || isProgressing(view, name, ctx.now),
  );
  // one failed service does not end the rollback while others are still on their way
  const isStuck = awaited.length > 0 && inStates(awaited, 'waiting').length === 0;
  // `hasRun` and `hasFailed` become true only when the state has lasted for a while.
  const { changes, hasRun, hasFailed } = trackStability(
    release,
    awaited.length === 0,
    isStuck,
    ctx.now,
  );
  if (!hasRun && !hasFailed && ctx.now < deadline) return changes;
  // The created objects are removed last, because the failed tasks used these networks and files until they were replaced.
  const draft = new Draft(view, ctx);
  const removal = removeCreated(draft, work?.created ?? []);
  const steps = [...(undone?.steps ?? []), ...removal.steps];
  const errors = [
    ...(undone?.errors ?? []),
    ...unconverged.map(({ name, text }) => `${name}: ${text.slice(0, limits.clientEventTextMax)}`),
    ...removal.errors,
  ];
  const noted = patchOf('release', id, { undone: { steps, errors } });
  return [
    ...draft.changes,
    noted,
    endRelease(release, errors.length > 0 ? 'failed' : 'rolled-back', ctx.now),
  ];
}

/** Returns the IDs of the networks, secrets and configs of one-off jobs, which outlive a rollback. */
function usedByJobs(view: View): ReadonlySet<string> {
  const jobs = [...view.list('service')].filter(({ jobDigest }) => jobDigest !== undefined);
  return new Set(
    jobs.flatMap(({ spec: { TaskTemplate } }) => [
      ...clusterNetworks(TaskTemplate),
      ...referencesOf(TaskTemplate.ContainerSpec).map(({ id }) => id),
    ]),
  );
}

function removeCreated(draft: Draft, created: ReleaseWork['created']) {
  const steps: string[] = [];
  const used = usedByJobs(draft.view);
  const removals = created.flatMap(({ kind, id: createdId }) => {
    const name = draft.view.get(kind, createdId)?.spec.Name;
    if (name === undefined) return [];
    if (used.has(createdId)) {
      steps.push(`${name}: kept, because jobs use it`);
      return [];
    }
    const run = (): void => {
      if (kind === 'network') draft.run(networkRemove, { id: createdId });
      else draft.run(removeCommandFor(kind), { id: newestOf(draft.view, kind, name)?.id });
      steps.push(`${name}: removed`);
    };
    return { name, run };
  });
  return { errors: inAnyOrder(removals).map(({ message }) => message), steps };
}

/** Reports whether the stack has a release history, and so needs `planStack`. */
export const needsPlan = (view: View, stack: string): boolean => historyOf(view, stack).length > 0;
