import { isUpdateActive, isUpdatePaused } from '../../model/convergence.ts';
import type { Service, Task } from '../../model/objects.ts';
import type { UpdateConfig } from '../../model/spec.ts';
import { isMemberSpec } from '../../spec/labels/quorum.ts';
import { updateWindowsOf } from '../../spec/labels/window.ts';
import type { View } from '../../store/view.ts';
import { exclusiveDataOf } from '../volume-placement/exclusive-data.ts';

/** The settings of the running update or rollback, with Swarm's defaults. Times in ms. */
export interface Rollout {
  readonly delayMs: number;
  /** How long after reaching `running` a task's end still counts as a failure of the update. */
  readonly monitorMs: number;
  readonly action: 'pause' | 'continue' | 'rollback';
  readonly failureRatioMax: number;
}

const nsPerMs = 1e6;
const monitorNsDefault = 5e9;

const configOf = (service: Service): UpdateConfig | undefined =>
  isRollback(service) ? service.spec.RollbackConfig : service.spec.UpdateConfig;

export function rolloutOf(service: Service): Rollout {
  const config = configOf(service);
  // Swarm does not check a RollbackConfig, so negative durations are possible there.
  const delayMs = Math.max(0, (config?.Delay ?? 0) / nsPerMs);
  const monitorNs = config?.Monitor ?? 0;
  const monitorMs = (monitorNs > 0 ? monitorNs : monitorNsDefault) / nsPerMs;
  return {
    delayMs,
    // As in Swarm, monitoring outlasts the delay between two batches.
    monitorMs: delayMs >= monitorMs ? delayMs + 1_000 : monitorMs,
    action: config?.FailureAction ?? 'pause',
    failureRatioMax: config?.MaxFailureRatio ?? 0,
  };
}

/** Returns how many slots the running update or rollback replaces at the same time; infinity for all. */
export function parallelismOf(view: View, service: Service): number {
  const { Parallelism = 1, Order } = configOf(service) ?? {};
  // A user who chose start-first has not agreed to stop several replicas at once.
  if (Order === 'start-first' && !mayOverlap(view, service)) return 1;
  return Parallelism === 0 ? Number.POSITIVE_INFINITY : Parallelism;
}

/** Reports whether the running update or rollback starts a slot's new task before it stops the old one. */
export const startsFirst = (view: View, service: Service): boolean =>
  (configOf(service) ?? orderOfRelease(service))?.Order === 'start-first' &&
  mayOverlap(view, service);

/** Reports whether two tasks of one slot may run at the same time. They must share neither a database member's identity nor local data. */
export const mayOverlap = (view: View, service: Service): boolean =>
  !isMemberSpec(service.spec) && exclusiveDataOf(view, service) === undefined;

/**
 * Returns the `UpdateConfig` whose order applies to a release's rollback if there is no `RollbackConfig`. With the deploy's order, the
 * rollback loses no more requests than the deploy. Returns undefined, which means Swarm's default of stop-first, in two cases:
 * - The rollback is Docker's own, and not a release's (`restoredVersion` marks the version that a release's rollback has created).
 * - The version being left did not use start-first, so it may not tolerate a second task beside it.
 */
function orderOfRelease({ spec, previousSpec = spec, restoredVersion, specVersion }: Service) {
  const isTolerated = previousSpec.UpdateConfig?.Order === 'start-first';
  return restoredVersion === specVersion && isTolerated ? spec.UpdateConfig : undefined;
}

const stateOf = (service: Service) => service.updateStatus?.state;

export const isRollback = (service: Service): boolean =>
  stateOf(service)?.startsWith('rollback') === true;

/** Reports whether an update or a rollback of the service is running. */
export const isActive = (service: Service): boolean => isUpdateActive(stateOf(service));

export const isPaused = (service: Service): boolean => isUpdatePaused(stateOf(service));

/**
 * Reports whether the service's outdated tasks restart with their old spec. That applies to a replicated database whose update is
 * paused, because one more member with the failed version could cost the quorum.
 */
export const keepsOldVersions = (service: Service): boolean =>
  stateOf(service) === 'paused' && isMemberSpec(service.spec);

/** Reports whether the service's update windows allow replacing tasks at this time. They do not apply to moves of tasks. */
export function isWindowOpen(
  { spec, updateWindow: window, moving }: Service,
  now: number,
): boolean {
  if (moving !== undefined || updateWindowsOf(spec.Labels) === undefined) return true;
  return window !== undefined && window.from <= now && now < window.until;
}

/** Returns the spec version whose update created the task or took it over, or undefined if no update did. */
export const updateVersionOf = ({
  byUpdate,
  takenOverBy,
  specVersion,
}: Task): number | undefined => (byUpdate === true ? (takenOverBy ?? specVersion) : undefined);
