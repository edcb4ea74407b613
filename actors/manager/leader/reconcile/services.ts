import { isGlobal } from '../../../../domain/model/mode.ts';
import { isDown } from '../../../../domain/model/node-state.ts';
import type { Node, Task } from '../../../../domain/model/objects.ts';
import { nextInQueue } from '../../../../domain/orchestration/planners/job-queue.ts';
import { servicesAffectedByMembers } from '../../../../domain/orchestration/planners/member-plans.ts';
import { planService } from '../../../../domain/orchestration/planners/plan-service.ts';
import { servicePhase } from '../../../../domain/orchestration/planners/service-phase.ts';
import { volumePolicyIn } from '../../../../domain/spec/labels/volume.ts';
import type { Applied } from '../../../../domain/store/changes.ts';
import { proxyServiceOf } from '../../../../domain/store/lookups.ts';
import type { View } from '../../../../domain/store/view.ts';
import { isTerminal } from '../../../../domain/common/task-state.ts';
import { sidecarsOf } from '../../../../domain/orchestration/volume-placement/claims.ts';
import { type ObjectReconciler } from './reconciler.ts';

/** Plans the tasks of each service, and its updates. */
export const services: ObjectReconciler = {
  name: 'services',
  field: 'service',
  *all(view) {
    for (const { id } of view.list('service')) yield id;
    // tasks of deleted services may be left
    for (const { serviceId } of view.list('task')) yield serviceId;
  },
  /** Yields the IDs of the services that must be planned again after these changes. */
  *keys(applied, view) {
    for (const change of applied)
      if (change.kind === 'service') yield change.id;
      else if (change.kind === 'task') yield* servicesAffectedBy(view, change);
      else if (change.kind === 'node' && nodeMattersToPlans(change))
        for (const { serviceId } of view.tasksOfNode(change.id)) yield serviceId;
      // A `home` lists the copies of a local volume. The advice shown for a task that is stranded on a down node depends on those copies.
      else if (change.kind === 'home')
        for (const { nodeId } of change.after?.copies ?? [])
          yield* strandedOn(view, view.node(nodeId));
    // The members of a replicated database stop one at a time, so a change to one member concerns the other members' services.
    yield* servicesAffectedByMembers(view, applied);
    // A job template limits how many of its jobs run at once, so a change to one job may let a queued job start.
    for (const name of new Set(applied.flatMap(queueOf))) yield* nextInQueue(view, name);
    if (!applied.some(concernsAllPlans)) return;
    for (const service of view.list('service')) if (isGlobal(service)) yield service.id;
    // a stranded task may be able to run elsewhere now
    for (const node of view.list('node')) yield* strandedOn(view, node);
  },
  plan: planService,
  isBusy: (view, id) => [...view.tasksOfService(id)].some(isUnderWay),
  phase: servicePhase,
  isGone: (view, id) => view.service(id) === undefined && !hasTasks(view, id),
};

/** Yields the service of each task that is stranded on this node: the node is down, but the task cannot be replaced elsewhere. */
function* strandedOn(view: View, node: Node | undefined): Iterable<string> {
  if (node === undefined || !isDown(node)) return;
  for (const task of view.tasksOfNode(node.id)) if (task.isStranded) yield task.serviceId;
}

/** Reports whether a task is starting, stopping or stranded, or belongs to a job and has not finished. */
function isUnderWay({ status, desired, isStranded }: Task): boolean {
  const isServing = status.state === 'running' && desired === 'running' && !isStranded;
  return !isServing && !isTerminal(status.state);
}

type TaskChange = Extract<Applied, { kind: 'task' }>;

/** Returns the task's service and that service's sidecars if the task's change may affect their plans. */
function servicesAffectedBy(view: View, change: TaskChange): readonly string[] {
  const task = change.after ?? change.before;
  if (task === undefined || !taskMattersToPlans(view, change)) return [];
  return [task.serviceId, ...sidecarsOf(view, task.serviceName).map(({ id }) => id)];
}

/** Reports whether a task's change may affect its service's plan. The steps by which a task starts normally do not. */
function taskMattersToPlans(view: View, { before, after }: TaskChange): boolean {
  if (before === undefined || after === undefined) return true;
  if (before.desired !== after.desired) return true;
  // A task is `displaced` when it is preempted.
  if (before.displaced !== after.displaced) return true;
  // A task that gets no node or address has an error. It may block other tasks, or another slot may stand in for it
  // (domain/orchestration/planners/stand-ins.ts). So the plan must learn of a new error, and of a change of node after an error.
  const hadError = before.status.err !== undefined;
  if (!hadError && after.status.err !== undefined) return true;
  if (hadError && before.nodeId !== after.nodeId) return true;
  if (isTerminal(after.status.state)) return true;
  if (after.status.state !== 'running') return false;
  // Only updates and the HTTPS proxy wait for running tasks.
  const hasUpdateStatus = view.service(after.serviceId)?.updateStatus !== undefined;
  return hasUpdateStatus || after.serviceId === proxyServiceOf(view)?.id;
}

/**
 * Returns the name of the job template whose queue may advance after a service's change. For a dispatched job, that is the job's template.
 * Any other service may be a template itself, so its own name is returned.
 */
function queueOf(change: Applied): readonly string[] {
  const service = change.kind === 'service' ? (change.after ?? change.before) : undefined;
  return service ? [service.dispatch?.template ?? service.spec.Name] : [];
}

function hasTasks(view: View, serviceId: string): boolean {
  for (const _ of view.tasksOfService(serviceId)) return true;
  return false;
}

/** Reports whether a change may affect any service: a node has changed, or the swarm's default volume policy. */
function concernsAllPlans(change: Applied): boolean {
  const { kind, before, after } = change;
  if (kind === 'node') return nodeMattersToPlans(change);
  return (
    kind === 'cluster' && volumePolicyIn(before?.spec.Labels) !== volumePolicyIn(after?.spec.Labels)
  );
}

/** Reports whether a node was added or removed, or has changed in a field that service plans read. */
export const nodeMattersToPlans = ({ before, after }: NodeChange): boolean =>
  before === undefined || after === undefined || !sameForPlans(before, after);
type NodeChange = Extract<Applied, { kind: 'node' }>;

/** Compares the node fields that service plans read. The store replaces an object when it changes, so references can be compared. */
const sameForPlans = (a: Node, b: Node): boolean =>
  a.spec === b.spec &&
  a.status.state === b.status.state &&
  a.status.addr === b.status.addr &&
  a.role === b.role &&
  a.heldUntil === b.heldUntil &&
  a.absence === b.absence &&
  a.restUntil === b.restUntil &&
  a.refusedAt === b.refusedAt &&
  a.description === b.description;
