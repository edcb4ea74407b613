import type { Task } from '../../model/objects.ts';
import { type UpdateCheck, updateCheckOf } from '../../spec/labels/gate.ts';
import type { Change } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';
import { isWanted } from '../../common/task-state.ts';
import { awaitsCheck } from './canaries.ts';
import { isActive, updateVersionOf } from './update-state.ts';

/** The most new tasks that are checked when the check goes to each task's own port. */
const checkedTasksMax = 16;

/** A check that an update waits for. */
export interface DueCheck {
  readonly serviceId: string;
  readonly specVersion: number;
  readonly check: UpdateCheck;
  /** The new tasks from which the URL is requested. One is enough if the URL names a host, rather than each task's own port. */
  readonly tasks: readonly Task[];
}

/** Returns the URL check that the service's update is waiting for, or undefined if there is none. */
export function dueCheckOf(view: View, serviceId: string): DueCheck | undefined {
  const service = view.service(serviceId);
  const check = service && updateCheckOf(service.spec.Labels);
  if (check === undefined || service?.updateProgress?.check === undefined) return undefined;
  if (!isActive(service) || !awaitsCheck(service)) return undefined;
  const { specVersion } = service;
  const isNew = (task: Task): boolean =>
    updateVersionOf(task) === specVersion &&
    task.status.state === 'running' &&
    isWanted(task.desired);
  const tasks = [...view.tasksOfService(serviceId)].filter(isNew);
  return {
    serviceId,
    specVersion,
    check,
    tasks: tasks.slice(0, check.ownPort === undefined ? 1 : checkedTasksMax),
  };
}

/**
 * Returns the change that records the result of a check.
 * @param error why the check failed; undefined if all requests succeeded
 */
export function recordCheckResult(
  view: View,
  serviceId: string,
  specVersion: number,
  error: string | undefined,
  now: number,
): readonly Change[] {
  const service = view.service(serviceId);
  const progress = service?.updateProgress;
  if (progress?.check === undefined || service?.specVersion !== specVersion) return [];
  const { check } = progress;
  if (check.passedAt !== undefined || (error !== undefined && error === check.error)) return [];
  const next = error === undefined ? { since: check.since, passedAt: now } : { ...check, error };
  const fields = { updateProgress: { ...progress, check: next } };
  return [{ op: 'patch', kind: 'service', id: serviceId, fields }];
}
