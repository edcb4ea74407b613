import { isJob } from '../../model/mode.ts';
import type { Service, Task } from '../../model/objects.ts';
import type { Labels } from '../../model/spec.ts';
import { runsHealthy } from '../../model/task-status.ts';
import { isWaiting } from '../../model/task-phase.ts';
import { hasFinished } from '../../spec/labels/compose.ts';
import { startsAfter } from '../../spec/labels/read.ts';
import { isMemberSpec, quorumOf } from '../../spec/labels/quorum.ts';
import { isAsleep } from '../../spec/labels/scale.ts';
import { resolveServiceName } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { isWanted } from '../../common/task-state.ts';
import { hasCompleted } from './job-state.ts';

// Implements the label `natswarm.start-after`: a task is not scheduled until the services that it names are running.

/** A name in the label, and the service that it refers to. */
type Dependency = readonly [name: string, service: Service | undefined];

const dependenciesIn = (labels: Labels, view: View): readonly Dependency[] =>
  startsAfter(labels).map((name) => [name, resolveServiceName(view, labels, name)]);

/** Yields the services after which a task starts. */
function* dependenciesOf(task: Task, view: View): Generator<Dependency> {
  // A name counts only if it is both in the task's copy of the label and in the service's current label. Removing a name from the label
  // does not replace the task, but must end the task's wait.
  const taskService = view.service(task.serviceId);
  const present = startsAfter(taskService?.spec.Labels ?? task.serviceLabels);
  const direct = dependenciesIn(task.serviceLabels, view).filter(([name]) =>
    present.includes(name),
  );
  const isRestart = task.replaces !== undefined && !task.byUpdate;
  const indirect = taskService && !isRestart ? restoredBehindJobs(taskService, direct, view) : [];
  for (const [name, service] of [...direct, ...indirect]) {
    // Members of the same replicated database never wait for each other, because a member is needed most while another member is down.
    const isPeer =
      isMemberSpec(taskService?.spec) && quorumOf(service?.spec) === quorumOf(taskService?.spec);
    if (!isPeer) yield [name, service];
  }
}

/**
 * Returns the indirect dependencies that the task must wait for during a rollback: services that its jobs start after, and that the same
 * rollback has restored. Example: `web` starts after the job `migrate`, which starts after `db`. A rollback does not run `migrate` again,
 * so `web` has to wait for `db` directly. A job's other dependencies are left out, because the task's service may work without them.
 */
function restoredBehindJobs(
  taskService: Service,
  direct: readonly Dependency[],
  view: View,
): readonly Dependency[] {
  const startedAt = rollbackStartOf(taskService);
  if (startedAt === undefined) return [];
  const reached = new Set(direct.flatMap(([, service]) => service ?? []));
  const restored: Dependency[] = [];
  // The loop also visits the services that it adds. A service whose task has finished for good counts as a job.
  for (const job of reached) {
    if (!isJob(job) && ![...view.tasksOfService(job.id)].some(hasFinished)) continue;
    for (const [name, service] of dependenciesIn(job.spec.Labels, view)) {
      if (service === undefined || service.id === taskService.id) continue;
      reached.add(service);
      if (rollbackStartOf(service) === startedAt) restored.push([name, service]);
    }
  }
  return restored;
}

/** Returns when the service's rollback began. All services that the rollback of a release restores have the same time. */
const rollbackStartOf = ({ updateStatus }: Service): number | undefined =>
  updateStatus?.state.startsWith('rollback') ? updateStatus.startedAt : undefined;

/** Returns a "waiting for …" message about the first dependency that is not ready, or undefined if the task may start. */
export function awaitedBy(task: Task, view: View): string | undefined {
  for (const [name, service] of dependenciesOf(task, view)) {
    if (service === undefined) return `waiting for service ${name}, which does not exist`;
    if (isJob(service)) {
      if (!hasCompleted(view, service)) return `waiting for job ${service.spec.Name} to complete`;
    } else if (!runs(service, view)) return `waiting for service ${service.spec.Name} to run`;
  }
  return undefined;
}

/** Returns the IDs of the services that the task requires. */
export const neededBy = (task: Task, view: View): ReadonlySet<string> =>
  new Set([...dependenciesOf(task, view)].flatMap(([, service]) => service?.id ?? []));

/** Returns the IDs of the services that the task requires, directly or through their waiting tasks. */
export function startedBefore(task: Task, view: View): ReadonlySet<string> {
  const ids = new Set(neededBy(task, view));
  for (const id of ids) {
    const waiting = [...view.tasksOfService(id)].find(isWaiting);
    for (const other of waiting ? neededBy(waiting, view) : []) ids.add(other);
  }
  return ids;
}

/** Reports whether a service satisfies the tasks that wait for it: it has a healthy task, has done its work, or is scaled to zero. */
function runs({ id, spec }: Service, view: View): boolean {
  if (isAsleep(spec)) return true;
  for (const task of view.tasksOfService(id))
    if ((runsHealthy(task) && isWanted(task.desired) && !task.isStranded) || hasFinished(task))
      return true;
  return false;
}
