// Gates are what an update waits for before it reaches all slots: a pre-update job, canaries and a check. Until they have passed,
// `previousSpec` remains the last spec that passed its own gates, even if further updates arrive. A service is "gated" while its present
// spec has yet to pass. It is "rolling out" while an update with gates runs or is paused, which includes the time after the gates passed.

import { withNewerAuth } from '../images/credentials.ts';
import { withImageOf } from '../images/with-image.ts';
import { isJob } from '../../model/mode.ts';
import type { Service } from '../../model/objects.ts';
import { withSortedPorts } from '../../model/ports.ts';
import type { ServiceSpec } from '../../model/spec.ts';
import { type Template, templateFrom } from '../../model/template.ts';
import { replicasIn } from '../replicas/exits.ts';
import { earlyCrashMs, isHealthyReplica } from '../replicas/health.ts';
import { sameData } from '../../common/same-data.ts';
import { canaryOf } from '../../spec/labels/canary.ts';
import { jobBefore, updateCheckOf } from '../../spec/labels/gate.ts';
import { withProtectionOf } from '../../spec/labels/protect.ts';
import { withQuorumOf } from '../../spec/labels/quorum.ts';
import { isAsleep, scaleRuleOf } from '../../spec/labels/scale.ts';
import type { View } from '../../store/view.ts';
import { outdatedTasksOf, specDifference } from './dirty.ts';
import { isActive, isPaused, isRollback } from './update-state.ts';

const hasGates = ({ Labels }: ServiceSpec): boolean =>
  (jobBefore(Labels) ?? canaryOf(Labels) ?? updateCheckOf(Labels)) !== undefined;

/** Reports whether the service's present spec has yet to pass its gates. Rollbacks and moves of tasks have no gates. */
export function isGated({ spec, updateStatus, updateProgress, moving }: Service): boolean {
  if (updateProgress === undefined || updateProgress.hasPassed || moving) return false;
  const { state = 'updating' } = updateStatus ?? {};
  return (state === 'updating' || state === 'paused') && hasGates(spec);
}

/** Returns the version of `previousSpec`, which the tasks other than the canaries keep until the gates have passed. */
export const stableVersionOf = ({ updateProgress, specVersion }: Service): number =>
  updateProgress?.stableVersion ?? specVersion - 1;

/** Returns the task template of the previous spec. While a service is gated, all tasks except the canaries are created from it. */
export const stableTemplateOf = (service: Service): Template | undefined =>
  service.previousSpec &&
  templateFrom({ ...service, spec: service.previousSpec, specVersion: stableVersionOf(service) });

/** Returns the specs from which new tasks may be created. */
export const specsInUse = (service: Service): readonly ServiceSpec[] =>
  isGated(service) && service.previousSpec ? [service.spec, service.previousSpec] : [service.spec];

/** Reports whether two specs create the same tasks, apart from their placement and registry credentials. */
const isSameVersion = (spec: ServiceSpec, other: ServiceSpec): boolean =>
  !specDifference({ spec }, templateFrom({ id: '', spec: other, specVersion: 0 })).rest;

/** Reports whether the service's gates hold back any other change to its tasks than a new image. */
export function holdsBackMoreThanImage(service: Service): boolean {
  const { spec, previousSpec } = service;
  if (!isGated(service) || previousSpec === undefined) return false;
  return !isSameVersion(withImageOf(spec, previousSpec), previousSpec);
}

const isRollingOut = (service: Service): boolean =>
  hasGates(service.spec) &&
  service.moving === undefined &&
  (isActive(service) || isPaused(service));

/**
 * Returns the service fields that an update to `spec` sets: the two specs, and the progress through the gates.
 *
 * Normally, the present spec becomes `previousSpec`. But suppose that v1 runs, v2 is in its canary phase, and v3 is deployed. Then v1
 * remains `previousSpec`, because v2 has not passed its gates.
 */
export function updatedTo(service: Service, spec: ServiceSpec) {
  const { updateProgress: progress } = service;
  const hasSameTasks = isSameVersion(spec, service.spec);
  // The same tasks are deployed again after their gates have passed, for example by a repeated deploy during the rollout.
  const continuesRollout =
    hasSameTasks && !isGated(service) && (isRollingOut(service) || progress?.hasPassed === true);

  const keepsPreviousSpec = isGated(service) || (continuesRollout && !isRollback(service));
  const retainedPrevious = keepsPreviousSpec ? service.previousSpec : undefined;
  const previousSpec = retainedPrevious
    ? withNewerAuth(retainedPrevious, service.spec)
    : service.spec;
  const fields = { spec, previousSpec, updateStatus: undefined };

  const hasNothingToRollOut = hasSameTasks && !continuesRollout && retainedPrevious === undefined;
  if (!hasGates(spec) || hasNothingToRollOut) return { ...fields, updateProgress: undefined };

  // A spec need not pass its gates twice, and its pre-update job need not run twice.
  const returnsToPreviousSpec = !hasSameTasks && isSameVersion(spec, previousSpec);
  const hasPassedGates = continuesRollout || returnsToPreviousSpec;
  const finishedJob = hasSameTasks && progress?.job?.isDone === true ? progress.job : undefined;
  const updateProgress = {
    failed: 0,
    total: 0,
    stableVersion: retainedPrevious === undefined ? service.specVersion : stableVersionOf(service),
    ...(finishedJob && { job: finishedJob }),
    ...(hasPassedGates && { hasPassed: true as const }),
  };
  return { ...fields, updateProgress };
}

/**
 * Returns the service fields for an update that only scales a service during an update with gates, or undefined for any other update.
 * The scaling neither restarts nor resumes the running update, and a rollback keeps the new size.
 */
export function scaledDuringRollout(service: Service, spec: ServiceSpec) {
  const { Mode } = spec;
  const isUpdatingWithGates = isGated(service) || isRollingOut(service);
  if (!isUpdatingWithGates || sameData(Mode, service.spec.Mode)) return undefined;
  const templateOf = (one: ServiceSpec) => templateFrom({ ...service, spec: withSortedPorts(one) });
  if (!sameData(templateOf(spec), templateOf(service.spec))) return undefined;
  return resized({ ...service, spec }, Mode);
}

/**
 * Returns the service fields for a change of only the replica count during an unfinished update, or undefined if there is no such
 * update. The update stays as it is, even if it has yet to begin. Only an obsolete pause is cleared, because the docker CLI would
 * report the scaling as failed.
 */
export function scaledDuringUpdate(
  view: View,
  service: Service,
  { Mode }: ServiceSpec,
  now: number,
) {
  const isUnfinished =
    isActive(service) ||
    isPaused(service) ||
    (service.updateStatus === undefined && outdatedTasksOf(view, service).length > 0);
  if (!isUnfinished || service.moving !== undefined || isJob(service)) return undefined;
  const cleared = { updateStatus: undefined, updateProgress: undefined };
  return { ...resized(service, Mode), ...(hasObsoletePause(view, service, now) && cleared) };
}

/** Reports whether the update is paused although it holds nothing back, and all replicas have been healthy for a minute. */
function hasObsoletePause(view: View, service: Service, now: number): boolean {
  if (!isPaused(service) || isGated(service)) return false;
  if (outdatedTasksOf(view, service).length > 0) return false;
  const replicas = replicasIn(view, service, now);
  return (
    replicas.length > 0 &&
    replicas.every((one) => isHealthyReplica(one) && one.forMs >= earlyCrashMs)
  );
}

const resized = ({ spec, previousSpec }: Service, Mode: ServiceSpec['Mode']) => ({
  spec: { ...spec, Mode },
  previousSpec: previousSpec && { ...previousSpec, Mode },
  scaled: undefined,
});

/**
 * Returns the spec that a rollback restores. That is the previous version, but with the size that autoscaling has reached since, the
 * newest registry credential, and the present labels `natswarm.quorum` and `natswarm.protect`.
 */
export function rollbackSpecOf({ spec, previousSpec, scaled }: Service): ServiceSpec | undefined {
  if (previousSpec === undefined) return undefined;
  const withPresentSize = { ...previousSpec, Mode: spec.Mode };
  const restored = keepsPresentSize(previousSpec, withPresentSize, scaled)
    ? withPresentSize
    : previousSpec;
  return withProtectionOf(spec, withQuorumOf(spec, withNewerAuth(restored, spec)));
}

/** Reports whether a rollback keeps the present replica count, instead of restoring the previous one. */
function keepsPresentSize(
  previousSpec: ServiceSpec,
  withPresentSize: ServiceSpec,
  lastAutoscaling: Service['scaled'],
): boolean {
  // A previous spec that was scaled to zero must not stop the service.
  if (isAsleep(previousSpec)) return true;
  if (lastAutoscaling === undefined) return false;
  // A count of zero is kept only if the previous spec can wake from it.
  if (lastAutoscaling.to === 0) return isAsleep(withPresentSize);
  // Any other autoscaled count is kept only if the previous spec autoscales too.
  return scaleRuleOf(previousSpec) !== undefined;
}
