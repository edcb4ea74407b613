// Gates are what an update waits for before it reaches all slots: a pre-update job, canaries and a check. Until they have passed,
// `previousSpec` remains the last spec that passed its own gates, even if further updates arrive. A service is "gated" while its present
// spec has yet to pass. It is "rolling out" while an update with gates runs or is paused, which includes the time after the gates passed.

import { withNewerAuth } from '../images/credentials.ts';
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

const isRollingOut = (service: Service): boolean =>
  hasGates(service.spec) &&
  service.moving === undefined &&
  (isActive(service) || isPaused(service));

/**
 * Returns the service fields that an update to `spec` sets.
 * - Normally, the present spec becomes `previousSpec`.
 * - The old `previousSpec` stays if the present spec has not passed its gates, or if the update only continues a rollout (not a rollback).
 * - The gates count as passed if the update only continues a rollout, or returns to the previous spec.
 */
export function updatedTo(service: Service, spec: ServiceSpec) {
  const { updateProgress: progress } = service;
  const isSame = isSameVersion(spec, service.spec);
  // The same tasks are deployed again after their gates have passed, for example by a repeated deploy during the rollout.
  const continuesRollout =
    isSame && !isGated(service) && (isRollingOut(service) || progress?.hasPassed === true);
  const retainedPrevious =
    isGated(service) || (continuesRollout && !isRollback(service))
      ? service.previousSpec
      : undefined;
  const previousSpec = retainedPrevious
    ? withNewerAuth(retainedPrevious, service.spec)
    : service.spec;
  const fields = { spec, previousSpec, updateStatus: undefined };
  // There is nothing to track without gates, or if the tasks stay the same and no rollout is unfinished.
  if (!hasGates(spec) || (isSame && !continuesRollout && retainedPrevious === undefined))
    return { ...fields, updateProgress: undefined };
  const isReturn = !isSame && isSameVersion(spec, fields.previousSpec);
  const updateProgress = {
    failed: 0,
    total: 0,
    stableVersion: retainedPrevious === undefined ? service.specVersion : stableVersionOf(service),
    ...(isSame && progress?.job?.isDone === true && { job: progress.job }),
    ...((continuesRollout || isReturn) && { hasPassed: true as const }),
  };
  return { ...fields, updateProgress };
}

/**
 * Returns the service fields for an update that only scales a service during an update with gates, or undefined for any other update.
 * The scaling neither restarts nor resumes the running update, and a rollback keeps the new size.
 */
export function scaledDuringRollout(service: Service, spec: ServiceSpec) {
  const { Mode } = spec;
  if (!(isGated(service) || isRollingOut(service)) || sameData(Mode, service.spec.Mode))
    return undefined;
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
 * newest registry credential, and the present `natswarm.quorum` label.
 */
export function rollbackSpecOf({ spec, previousSpec, scaled }: Service): ServiceSpec | undefined {
  if (previousSpec === undefined) return undefined;
  const sized = { ...previousSpec, Mode: spec.Mode };
  // `scaled` is the last autoscaling step. A previous spec that was scaled to zero must not stop the service. A present count of zero is
  // kept only if the previous spec can wake from it, and any other autoscaled count only if the previous spec autoscales too.
  const keepsSize =
    isAsleep(previousSpec) ||
    (scaled?.to === 0 ? isAsleep(sized) : scaled !== undefined && scaleRuleOf(previousSpec));
  return withQuorumOf(spec, withNewerAuth(keepsSize ? sized : previousSpec, spec));
}
