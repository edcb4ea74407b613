import { controllersLevel, levelOf } from '../format/levels.ts';
import { isJob } from '../model/mode.ts';
import type { Service } from '../model/objects.ts';
import type { Release, StackContent } from '../model/release.ts';
import { failureWindowMs, loopIn } from '../orchestrate/exits.ts';
import type { Plan } from '../orchestrate/plan.ts';
import { slotsOf } from '../orchestrate/slot.ts';
import { patchOf } from '../store/changes.ts';
import type { View } from '../store/view.ts';
import { contentOf, hasDrifted, servicesOf } from './content.ts';
import { currentOf, isGood } from './history.ts';
import { ranForMs, serviceStandings } from './standing.ts';

/** Keeps a stack's history true after its release has ended, so that a rollback finds the last version that ran well. */

/** ms. Nobody watches a change by the docker CLI, so it has to run for longer than a release. */
export const reviewMs = { look: 5_000, release: 5_000, drift: 60_000 } as const;
/** The present one, and the one that a rollback would return to. */
export const driftsKept = 2;

/** An earlier leader would neither keep these records up to date, nor know the releases that they become. */
export const isReviewed = (view: View): boolean => levelOf(view.cluster()) >= controllersLevel;

export function planReview(view: View, stack: string, now: number): Plan {
  const current = currentOf(view, stack);
  if (current === undefined || !isReviewed(view)) return { changes: [] };
  const present = contentOf(view, stack);
  const looping = servicesOf(view, stack).find((service) => isLooping(view, service, now));
  const verdict = hasDrifted(current.content, present)
    ? ofDrift(view, current, present, looping, now)
    : ofRelease(view, current, looping, now);
  if (verdict === 'settled') return { changes: [] };
  const changes = verdict === 'open' ? [] : [patchOf('release', current.id, verdict)];
  return { changes, wakeAt: now + reviewMs.look };
}

/** `settled`: only a change of a service, or an exit of a task, can make a difference. */
type Verdict = 'settled' | 'open' | { [Field in keyof Release]?: Release[Field] | undefined };

const isLooping = (view: View, service: Service, now: number): boolean =>
  !isJob(service) &&
  [...slotsOf(service, view.tasksOfService(service.id)).values()].some(
    (slot) => loopIn(slot, now).length > 0,
  );

function ofRelease(
  view: View,
  release: Release,
  looping: Service | undefined,
  now: number,
): Verdict {
  const { stack, outcome, loop, drifts } = release;
  // its first seconds have passed the deploy, but it is nothing to return to
  if (looping)
    return isGood(release) && !loop ? { loop: { service: looping.spec.Name, at: now } } : 'open';
  const hasRun = (ms: number): boolean => (ranForMs(view, stack, now) ?? -1) >= ms;
  // it has only outlasted its timeout, for example behind a canary or an update window
  if (outcome === 'failed')
    return hasRun(reviewMs.release) &&
      serviceStandings(view, release, now).every(({ state }) => state === 'done')
      ? { outcome: 'succeeded', failure: undefined, endedAt: now, drifts: undefined }
      : 'open';
  // the same version runs again, so the cause was outside of it
  if (loop)
    return now - loop.at >= failureWindowMs && hasRun(reviewMs.drift)
      ? { loop: undefined }
      : 'open';
  // somebody has returned to it, so it is the latest again
  if (drifts) return hasRun(reviewMs.release) ? { drifts: undefined } : 'open';
  return 'settled';
}

/** Drift is noted when it has run well, because a later fault or change would leave no trace of that. */
function ofDrift(
  view: View,
  { stack, drifts = [] }: Release,
  present: StackContent,
  looping: Service | undefined,
  now: number,
): Verdict {
  const others = drifts.filter((one) => hasDrifted(one, present));
  if (looping) return others.length < drifts.length ? { drifts: others } : 'open';
  const last = drifts.at(-1);
  if (last && !hasDrifted(last, present)) return 'settled';
  const hasRun = (ranForMs(view, stack, now) ?? 0) >= reviewMs.drift;
  return hasRun ? { drifts: [...others, present].slice(-driftsKept) } : 'open';
}
