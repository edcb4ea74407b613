import { listIn } from '../../store/kinds/kind.ts';
import type { Service, Task } from '../../model/objects.ts';
import type { Mount } from '../../model/spec.ts';
import { keepsAnonymous } from '../../spec/labels/volume.ts';
import type { View } from '../../store/view.ts';
import { volumePolicyOf } from './claims.ts';

/*
 * A service may begin to keep its anonymous volumes while its containers have volumes that the engine has named. No record
 * describes those, and they are deleted with their container. The slot's next task takes them over (engine/volume-takeover.ts):
 *
 * 1. It prefers the node of the task that has them, its donor, and waits for that node as under the policy `prefer`.
 * 2. The donor stays in the task history until a successor has run on its node.
 *
 * If such a volume is at a path that is known to hold data, the node reports it, and a volume record then places the slot's tasks. In that
 * case, only the second rule is needed.
 *
 * A "slot" is one replica of a service. In a task's status, `container.volumes` has the paths of the anonymous volumes with stable names,
 * and `container.unnamedVolumes` has the paths of those with the engine's names.
 */

/** Reports whether the task's container has started at some time. */
const hasRun = ({ runningAt, status }: Task): boolean =>
  runningAt !== undefined ||
  status.state === 'running' ||
  status.state === 'complete' ||
  status.container?.volumes !== undefined;

const hasAnonymousMount = ({ spec }: Task): boolean =>
  listIn<Mount>(spec.ContainerSpec.Mounts).some(({ Type, Source }) => Type === 'volume' && !Source);

/**
 * Reports whether the task may have volumes named by the engine. The leader does not know an image's `VOLUME`s, so every task without the
 * label that keeps anonymous volumes counts.
 */
const mayHaveUnnamedVolumes = (task: Task): boolean =>
  hasRun(task) &&
  task.status.container?.volumes === undefined &&
  (!keepsAnonymous(task.serviceLabels) || hasAnonymousMount(task));

/** Reports whether the service keeps its anonymous volumes by label, and its volume policy places tasks with their volumes. */
function followsAnonymous(view: View, serviceId: string): boolean {
  const service = view.service(serviceId);
  return (
    service !== undefined &&
    keepsAnonymous(service.spec.Labels) &&
    volumePolicyOf(view, service) !== 'any'
  );
}

/** Reports whether the task is a donor, so that its successor would be placed on its node. */
export const isDonor = (view: View, task: Task): boolean =>
  followsAnonymous(view, task.serviceId) && mayHaveUnnamedVolumes(task);

/** Returns the donors of a service, by slot. Only the last task that ran in a slot has its current data. */
export function donorsOf(view: View, serviceId: string): ReadonlyMap<number, Task> {
  if (!followsAnonymous(view, serviceId)) return new Map();
  const lastRunBySlot = new Map<number, Task>();
  for (const task of view.tasksOfService(serviceId)) {
    if (!hasRun(task)) continue;
    const newestSoFar = lastRunBySlot.get(task.slot)?.meta.createdAt ?? 0;
    if (task.meta.createdAt >= newestSoFar) lastRunBySlot.set(task.slot, task);
  }
  return new Map([...lastRunBySlot].filter(([, task]) => mayHaveUnnamedVolumes(task)));
}

/**
 * Returns the slot's task that must stay in the history, because its container may have the only copy of a volume.
 * @param tasks oldest first
 */
export function retainedDonor(
  view: View,
  service: Service,
  tasks: readonly Task[],
): Task | undefined {
  const donor = tasks.findLast(
    (task) =>
      task.status.container?.unnamedVolumes !== undefined ||
      (keepsAnonymous(service.spec.Labels) && mayHaveUnnamedVolumes(task)),
  );
  if (donor === undefined || view.node(donor.nodeId) === undefined) return undefined;
  const successors = tasks.slice(tasks.indexOf(donor) + 1).filter(hasRun);
  const isTakenOver = successors.some(({ nodeId }) => nodeId === donor.nodeId);
  // A successor that has run without reporting anonymous volumes shows that there is nothing to take over.
  const hasNoVolumes = successors.some(({ status }) => status.container?.volumes === undefined);
  return isTakenOver || hasNoVolumes ? undefined : donor;
}
