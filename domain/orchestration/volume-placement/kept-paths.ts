import { isGlobal, isJob } from '../../model/mode.ts';
import type { Task } from '../../model/objects.ts';
import { shellWord } from '../../common/shell.ts';
import { dataKindOf } from '../../spec/data-paths.ts';
import { anonymousVolumeName, mayKeepAnonymous } from '../../spec/labels/volume.ts';
import type { Draft } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';
import { chosenPolicyOf, isMountedOver, tasksUsing, volumePolicyOf } from './claims.ts';

/** Finds the anonymous volumes that a service keeps across its tasks. Only nodes know an image's `VOLUME`s, so tasks report their paths. */

/** Returns the paths of the task's kept volumes, including those that still have the engine's name. */
export const persistentPathsOf = ({ status: { container } }: Task): readonly string[] => [
  ...(container?.volumes ?? []),
  ...(container?.unnamedVolumes ?? []),
];

/**
 * Reports whether the task's container has this volume under the engine's generated name. The volume gets its stable name when the
 * container exits.
 */
export const hasUnnamedVolume = (task: Task, name: string): boolean =>
  task.status.container?.unnamedVolumes?.some((path) => anonymousVolumeName(task, path) === name) ??
  false;

/** Explains why a node cannot read the volume yet; undefined if it can. */
export function unnamedProblem(view: View, name: string, nodeId: string): string | undefined {
  const task = tasksUsing(view, name, nodeId).find((one) => hasUnnamedVolume(one, name));
  return (
    task &&
    `it gets its name when its present container ends: run "docker service update --force ${shellWord(task.serviceName)}" first`
  );
}

/** Returns the paths at which the service's tasks keep data, and at which its next task will. */
export function persistentDataPathsOf(
  view: View,
  { id, spec }: Draft<'service'>,
): readonly string[] {
  if (!mayKeepAnonymous(spec.Labels)) return [];
  const paths = new Set([...view.tasksOfService(id)].flatMap(persistentPathsOf));
  // `dataKindOf` leaves out paths that hold no data, such as `/tmp`.
  return [...paths].filter((path) => dataKindOf(path) && !isMountedOver(spec.TaskTemplate, path));
}

/** Adds `discardsData` to an assignment if the swarm does not track the task's volumes, which the node cannot derive from the task. */
export function withDataPolicy(view: View, task: Task): Task {
  const service = view.service(task.serviceId);
  if (service === undefined || isJob(service)) return task;
  const policy = isGlobal(service)
    ? chosenPolicyOf(view, service.spec.Labels)
    : volumePolicyOf(view, service);
  const discards = policy === 'any' || !mayKeepAnonymous(service.spec.Labels);
  return discards ? { ...task, discardsData: true } : task;
}
