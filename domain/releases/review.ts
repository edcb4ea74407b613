import { isJob } from '../model/mode.ts';
import type { Service } from '../model/objects.ts';
import type { Release, StackContent } from '../model/release.ts';
import { endedItself } from '../model/task-phase.ts';
import {
  currentIn,
  exitsIn,
  healthIn,
  presentSlots,
  replicasIn,
} from '../orchestration/replicas/exits.ts';
import {
  earlyCrashMs,
  isUnknown,
  isHealthyReplica,
  healthyForMs,
} from '../orchestration/replicas/health.ts';
import type { Plan } from '../orchestration/planners/plan.ts';
import type { Slot } from '../orchestration/replicas/slot.ts';
import { patchOf } from '../store/changes.ts';
import type { View } from '../store/view.ts';
import { contentOf, hasDrifted, servicesOf } from './content.ts';
import { excusedAndUnchangedIn } from './excuses.ts';
import { currentOf, isGood } from './history.ts';
import { ranForMs, runsItsSpec, serviceStandings } from './standing.ts';
import { isSwitchedOff } from './switched-off.ts';

/**
 * Keeps a stack's history accurate after its release has ended, so that a rollback finds the last version that ran well.
 * The review marks releases that enter a restart loop later, and records "drift": changes that were made outside a deploy.
 *
 * A release is "good" if a rollback may return to it. An "excused" service was already broken before the release, which did not change it.
 * An "early" crash happens within `earlyCrashMs` after the release has ended. The review maintains these fields of the current release:
 * - `loop`: the restart-loop mark. It names a service that crashes repeatedly, and makes rollbacks skip the release.
 * - `suspect`: a service that has crashed early, but is not in a restart loop yet.
 * - `drifts`: snapshots of the drifted stack that have run well.
 */

/**
 * The interval of the review (`poll`), and how long a release or a drift must run to count as good, ms. Nobody watches a change that was
 * made with the docker CLI, so a drift has to run for longer than a release. A paused update also has to run for the longer time.
 */
export const reviewMs = { poll: 5_000, release: 5_000, drift: 60_000 } as const;
/** How many drifted versions are retained: the present one, and the one that a rollback would return to. */
export const driftsRetained = 2;

/** Reviews the stack's current release. Returns the changes to that release, and when to review it again. */
export function planReview(view: View, stack: string, now: number): Plan {
  const current = currentOf(view, stack);
  if (current === undefined) return { changes: [] };
  const present = contentOf(view, stack);
  const verdict = hasDrifted(current.content, present)
    ? reviewDrift(view, current, present, now)
    : reviewRelease(view, current, now);
  if (verdict === 'settled') return { changes: [] };
  const changes = verdict === 'open' ? [] : [patchOf('release', current.id, verdict)];
  return { changes, wakeAt: now + reviewMs.poll };
}

/**
 * The result of a review: the release's fields to change, `open` to review it again soon, or `settled` if only a change of a service or
 * the exit of a task can make a difference.
 */
type Verdict = 'settled' | 'open' | { [Field in keyof Release]?: Release[Field] | undefined };

/**
 * Returns the names of the services that crash repeatedly. Clean exits may be intended, so they never make a rollback skip a version.
 * @param earlyUntil A single crash before this time counts too, until the replica has recovered from it.
 */
function crashingIn(view: View, stack: string, now: number, earlyUntil = 0): readonly string[] {
  const isSlotCrashing = (slot: Slot): boolean => {
    const { state, loop } = healthIn(view, slot, now);
    if (state === 'unknown') return false;
    const hasNotRecovered = state === 'recovering' || state === 'down';
    if (hasNotRecovered && hasCrashedEarly(slot, earlyUntil)) return true;
    return loop.some((exit) => exit.state !== 'complete');
  };
  return servicesOf(view, stack)
    .filter((service) => !isJob(service) && presentSlots(view, service).some(isSlotCrashing))
    .map(({ spec }) => spec.Name);
}

/** Reports whether the replica first exited before `earlyUntil`, and its latest exit was a failure soon after a start. */
function hasCrashedEarly(slot: Slot, earlyUntil: number): boolean {
  const exits = exitsIn(slot);
  const firstExit = exits[0];
  const latestExit = exits.at(-1);
  if (firstExit === undefined || latestExit?.state !== 'failed') return false;
  return firstExit.at < earlyUntil && latestExit.ranMs < earlyCrashMs;
}

/** Returns the first crashing service of a good release. Excused services that a rollback would not change are skipped. */
function culpritOf(
  view: View,
  release: Release,
  now: number,
  earlyUntil: number,
): string | undefined {
  if (!isGood(release)) return undefined;
  const excusedNames = excusedAndUnchangedIn(view, release);
  return crashingIn(view, release.stack, now, earlyUntil).find(
    (name) => !excusedNames.includes(name),
  );
}

/**
 * Returns the restart-loop mark that makes rollbacks skip a release, or undefined if it needs none.
 * - A service is crashing: the mark is set, or stays.
 * - The suspect or the marked service was scaled to 0, which only hides the fault: the mark is set, or stays.
 * - The marked service has recovered in the same version: the mark is cleared, because the cause was not in that version.
 */
export function loopMarkOf(
  view: View,
  release: Release,
  now: number,
  isSuperseded = false,
): Release['loop'] {
  const { loop, suspect, endedAt = 0 } = release;
  // A release that is being superseded has no time left to show a restart loop, so a single early crash counts.
  const crashing = culpritOf(view, release, now, isSuperseded ? endedAt + earlyCrashMs : 0);
  if (crashing) return loop ?? { service: crashing, at: now };
  // `suspect` is a service that crashed soon after the release. Scaling it to 0 hides the fault, so the mark is set, or stays.
  if (suspect && isSwitchedOff(view, suspect)) return loop ?? { service: suspect, at: now };
  if (loop === undefined || isSwitchedOff(view, loop.service)) return loop;
  return hasRecovered(view, loop.service, now) ? undefined : loop;
}

/**
 * Reports whether a service has recovered from its restart loop.
 * Tasks that an update or a scale has created have no record of the earlier exits, so they must first outlast an early crash.
 */
export function hasRecovered(view: View, name: string, now: number): boolean {
  const service = view.serviceByName(name);
  if (service === undefined) return true;
  if (!runsItsSpec(view, service, now)) return false;
  const knowsExits = presentSlots(view, service).some((slot) => exitsIn(slot).length > 0);
  return knowsExits || healthyForMs(replicasIn(view, service, now)) >= earlyCrashMs;
}

/** Reports whether the current release has failed or is crashing. A slow start, a lost node or an excused service is not its fault. */
export function isFaulty(view: View, release: Release, now: number): boolean {
  if (isGood(release)) {
    const mark = loopMarkOf(view, release, now);
    const culprits = mark ? [mark.service, ...crashingIn(view, release.stack, now)] : [];
    const excused = release.failure?.services.map(({ name }) => name) ?? [];
    return culprits.some((name) => !excused.includes(name));
  }
  if (release.failure) return true;
  // The release has yet to succeed, so every crash counts as an early one.
  if (crashingIn(view, release.stack, now, Infinity).length > 0) return true;
  return serviceStandings(view, release, now).some(({ state }) => state === 'failed');
}

/** Reports whether each replica that the service lacks is on a lost node, is unscheduled, or was given up with its node. */
export function lacksOnlyNodes(view: View, service: Service, now: number): boolean {
  return presentSlots(view, service).every((slot) => {
    const task = currentIn(slot);
    const health = healthIn(view, slot, now);
    if (task === undefined || isHealthyReplica(health) || isUnknown(health)) return true;
    if (health.state === 'ended') return task.status.state === 'complete' || !endedItself(task);
    return task.status.state === 'pending';
  });
}

/** Reports whether the service has a replica on a lost node, or is short only because it lacks nodes. */
const lacksNodes = (view: View, service: Service, now: number): boolean =>
  replicasIn(view, service, now).some(isUnknown) ||
  (!runsItsSpec(view, service, now) && lacksOnlyNodes(view, service, now));

/** Reports whether the release is a deploy that changed nothing, and has failed only because its services lack nodes to run on. */
export function isStrandedRepeat(view: View, { isRepeat, failure }: Release, now: number): boolean {
  if (!isRepeat || failure === undefined) return false;
  return failure.services.every(({ name }) => {
    const service = view.serviceByName(name);
    return service !== undefined && lacksNodes(view, service, now);
  });
}

/** Reviews a stack that matches its release: updates the restart-loop mark and the suspect, and notices a late success. */
function reviewRelease(view: View, release: Release, now: number): Verdict {
  const { stack, outcome, drifts, endedAt = 0 } = release;
  const loop = loopMarkOf(view, release, now);
  if (loop !== release.loop) return { loop };
  if (loop) return 'open';
  const suspect = culpritOf(view, release, now, endedAt + earlyCrashMs);
  if (suspect !== release.suspect) return { suspect };
  if (suspect) return 'open';
  if (outcome === 'failed') {
    if (!hasConvergedLate(view, release, now)) return 'open';
    return { outcome: 'succeeded', failure: undefined, endedAt: now, drifts: undefined };
  }
  if (!drifts) return 'settled';
  // Somebody has undone the drift. Once the stack runs, the release is the latest version again.
  return hasRunFor(view, stack, reviewMs.release, now) ? { drifts: undefined } : 'open';
}

const hasRunFor = (view: View, stack: string, durationMs: number, now: number): boolean =>
  (ranForMs(view, stack, now) ?? -1) >= durationMs;

/** Reports whether a failed release runs after all, for example after a canary, an update window or a failed start has delayed it. */
function hasConvergedLate(view: View, release: Release, now: number): boolean {
  if (!hasRunFor(view, release.stack, reviewMs.release, now)) return false;
  const ignoresPause = hasRunFor(view, release.stack, reviewMs.drift, now);
  const standings = serviceStandings(view, release, now, { ignoresPause });
  return standings.every(({ state }) => state === 'done');
}

/** Reviews a drifted stack. A drift is recorded as soon as it has run well, because a later fault or change would erase the evidence. */
function reviewDrift(
  view: View,
  { stack, drifts = [] }: Release,
  present: StackContent,
  now: number,
): Verdict {
  const otherVersions = drifts.filter((one) => hasDrifted(one, present));
  const isPresentRecorded = otherVersions.length < drifts.length;
  // If the present version crashes, it is removed from the recorded drifts, so that no rollback returns to it.
  if (crashingIn(view, stack, now).length > 0)
    return isPresentRecorded ? { drifts: otherVersions } : 'open';
  const newestDrift = drifts.at(-1);
  if (newestDrift && !hasDrifted(newestDrift, present)) return 'settled';
  if (!hasRunFor(view, stack, reviewMs.drift, now)) return 'open';
  return { drifts: [...otherVersions, present].slice(-driftsRetained) };
}
