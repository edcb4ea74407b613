import { isJob } from '../model/mode.ts';
import type { Service, Task } from '../model/objects.ts';
import { runsHealthy } from '../model/task-status.ts';
import { isWaiting } from '../model/task-phase.ts';
import { hasFinished } from '../spec/compose-labels.ts';
import { startsAfter } from '../spec/labels.ts';
import { isMemberSpec, quorumOf } from '../spec/quorum-label.ts';
import { isAsleep } from '../spec/scale-labels.ts';
import { serviceMeant } from '../store/lookups.ts';
import type { View } from '../store/view.ts';
import { isWanted } from '../task-state.ts';
import { hasCompleted } from './job-state.ts';

/** Yields the services after which a task starts, with the names in its label. */
function* namedBy(
  { serviceId, serviceLabels }: Task,
  view: View,
): Generator<[string, Service | undefined]> {
  // a change of the label replaces no task, and must still end a wait
  const spec = view.service(serviceId)?.spec;
  const present = startsAfter(spec?.Labels ?? serviceLabels);
  for (const name of startsAfter(serviceLabels)) {
    const service = serviceMeant(view, serviceLabels, name);
    // the cluster needs this member most while the other one is down
    const isPeer = isMemberSpec(spec) && quorumOf(service?.spec) === quorumOf(spec);
    if (present.includes(name) && !isPeer) yield [name, service];
  }
}

/** Names a service that must run before the task and does not; undefined if there is none. */
export function awaitedBy(task: Task, view: View): string | undefined {
  for (const [name, service] of namedBy(task, view)) {
    if (service === undefined) return `waiting for service ${name}, which does not exist`;
    if (isJob(service)) {
      if (!hasCompleted(view, service)) return `waiting for job ${service.spec.Name} to complete`;
    } else if (!runs(service, view)) return `waiting for service ${service.spec.Name} to run`;
  }
  return undefined;
}

/** IDs of the services that the task requires. */
export const neededBy = (task: Task, view: View): ReadonlySet<string> =>
  new Set([...namedBy(task, view)].flatMap(([, service]) => service?.id ?? []));

/** IDs of the services that the task requires, directly or through their waiting tasks. */
export function startedBefore(task: Task, view: View): ReadonlySet<string> {
  const ids = new Set(neededBy(task, view));
  for (const id of ids) {
    const waiting = [...view.tasksOfService(id)].find(isWaiting);
    for (const other of waiting ? neededBy(waiting, view) : []) ids.add(other);
  }
  return ids;
}

/** Whether the service has a running task, which is then also healthy, has done its work, or gets a task when a client connects. */
function runs({ id, spec }: Service, view: View): boolean {
  if (isAsleep(spec)) return true;
  for (const task of view.tasksOfService(id))
    if ((runsHealthy(task) && isWanted(task.desired) && !task.isStranded) || hasFinished(task))
      return true;
  return false;
}
