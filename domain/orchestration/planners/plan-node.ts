import { absentFields, nodeGivenUp, endFlapCooldown } from '../sessions/node-status.ts';
import { refusalEnd } from '../sessions/outdated-node.ts';
import { limits } from '../../common/limits.ts';
import { isGlobal } from '../../model/mode.ts';
import { absenceOf, isLostWith } from '../../model/node-state.ts';
import type { Node, Service, Task } from '../../model/objects.ts';
import { recordErrorOf } from '../../model/record-error.ts';
import type { Placement } from '../../model/spec.ts';
import { Capacity } from '../scheduler/capacity.ts';
import { holdsPlace } from '../scheduler/claims.ts';
import { nodeMatches, parseConstraints } from '../../spec/constraint.ts';
import { needsOf } from '../../spec/needs.ts';
import { type Change, patchNode, patchOf } from '../../store/changes.ts';
import type { Context, View } from '../../store/view.ts';
import { isTerminal, isWanted } from '../../common/task-state.ts';
import { specDifference } from './dirty.ts';
import { holdOf, protectsData } from './hold.ts';
import type { Plan } from './plan.ts';
import { isActive, isPaused } from './update-state.ts';

/** How often a node that may be returning is checked again, ms. */
const returnCheckMs = 250;

/**
 * Plans what a change of a node means for its tasks. Tasks of a deleted node, and of a node that is down for a day, are
 * orphaned. Tasks that the node no longer may or can run are rejected. Expired grace periods and cooldowns end. Service plans
 * handle nodes that are down or drained. Called when the node changed, after a change of leader, and at `wakeAt`.
 * @param mayBeBack whether the leader receives the node's messages again, or has not waited long enough to know
 */
export function planNode(view: View, nodeId: string, ctx: Context, mayBeBack = false): Plan {
  const node = view.node(nodeId);
  if (node === undefined)
    return orphan(view, nodeId, ctx, 'Task belonged to a node that has been deleted');
  // `heldUntil` is set while the node is down and some of its tasks are still in their grace period.
  if (node.heldUntil !== undefined) return planGrace(view, node, ctx.now, mayBeBack);
  // A node that was refused because its natswarm is too old loses that mark once it stops trying to connect.
  if (ctx.now >= refusalEnd(node))
    return { changes: [patchNode(nodeId, { refusedAt: undefined })], wakeAt: ctx.now };
  // During a flapping node's cooldown, the scheduler prefers other nodes.
  const cooldownEnd = node.restUntil ?? Number.POSITIVE_INFINITY;
  if (ctx.now >= cooldownEnd) return { changes: [endFlapCooldown(node)], wakeAt: ctx.now };
  const plan = planWithoutGrace(view, node, ctx);
  const wakeAt = Math.min(cooldownEnd, refusalEnd(node), plan.wakeAt ?? cooldownEnd);
  return Number.isFinite(wakeAt) ? { ...plan, wakeAt } : plan;
}

/**
 * Records the tasks whose grace period has ended as lost, so that they may be replaced, and when the next period ends. After the last one,
 * the node is "given up", which means that all of its tasks count as lost.
 */
function planGrace(view: View, node: Node, now: number, mayBeBack: boolean): Plan {
  const absence = absenceOf(node);
  const giveUpPlan = { changes: [nodeGivenUp(node)], wakeAt: now };
  // Draining a node with a stopped daemon moves its tasks at once, because nothing there can stop them.
  const isDrainedWhileStopped = node.stoppedAt !== undefined && node.spec.Availability === 'drain';
  if (absence === undefined || isDrainedWhileStopped) return giveUpPlan;

  const gracePeriods = gracePeriodsOn(view, node, now);
  const expiredTaskIds = gracePeriods.filter(({ until }) => until <= now).map(({ id }) => id);
  // No task is declared lost while its node may be returning.
  if (mayBeBack && expiredTaskIds.length > 0) return { changes: [], wakeAt: now + returnCheckMs };

  const futureEnds = gracePeriods.map(({ until }) => until).filter((until) => until > now);
  const nextEnd = futureEnds.length > 0 ? Math.min(...futureEnds) : absence.until;
  if (nextEnd <= now) return giveUpPlan;

  const isAlreadyRecorded = expiredTaskIds.length === 0 && nextEnd === node.heldUntil;
  if (isAlreadyRecorded) return { changes: [], wakeAt: nextEnd };
  const lost = [...(absence.lost ?? []), ...expiredTaskIds];
  const change = patchNode(node.id, absentFields({ ...absence, lost }, nextEnd));
  return { changes: [change], wakeAt: nextEnd };
}

/** Returns the node's tasks that have neither ended nor been recorded as lost, each with the end of its grace period. */
const gracePeriodsOn = (
  view: View,
  node: Node,
  now: number,
): readonly { readonly id: string; readonly until: number }[] =>
  [...view.tasksOfNode(node.id)]
    .filter((task) => !isTerminal(task.status.state) && !isLostWith(node, task))
    .map((task) => ({ id: task.id, until: holdOf(view, task, now)?.until ?? now }));

/** Plans for a node without a running grace period: orphans its tasks if it is down for long, or rejects those that no longer fit. */
function planWithoutGrace(view: View, node: Node, ctx: Context): Plan {
  const nodeId = node.id;
  if (node.status.state === 'down') {
    // A change of the node's spec restarts the day, which does no harm.
    const wakeAt = node.meta.updatedAt + limits.orphanedAfterMs;
    if (ctx.now < wakeAt)
      return hasLiveTasks(view, nodeId) ? { changes: [], wakeAt } : { changes: [] };
    return orphan(view, nodeId, ctx, 'Node was down for too long');
  }
  return node.spec.Availability === 'active' ? rejectUnfitTasks(view, node, ctx) : { changes: [] };
}

const hasLiveTasks = (view: View, nodeId: string): boolean =>
  [...view.tasksOfNode(nodeId)].some(holdsPlace);

/** Gives the node's tasks the final state `orphaned`, except those that stay to protect their data (`hold.ts`). */
function orphan(view: View, nodeId: string, ctx: Context, message: string): Plan {
  const status = { state: 'orphaned', at: ctx.now, message } as const;
  return bounded(
    ctx,
    [...view.tasksOfNode(nodeId)]
      .filter((task) => holdsPlace(task) && !protectsData(holdOf(view, task, ctx.now)))
      .map(({ id }) => ({ op: 'patch', kind: 'task', id, fields: { status } })),
  );
}

/**
 * Rejects tasks that the node's labels, role or resources no longer allow. Ports and replicas per node are ignored.
 * Unreadable records, of the node or of a task, never end a task.
 */
function rejectUnfitTasks(view: View, node: Node, ctx: Context): Plan {
  const error = recordErrorOf(node);
  if (error !== undefined) return { changes: [], reasons: [{ kind: 'node-unreadable', error }] };
  const capacity = new Capacity();
  capacity.resize(node);
  const changes: Change[] = [];
  const unreadable: string[] = [];
  for (const task of view.tasksOfNode(node.id)) {
    if (!holdsPlace(task) || !isWanted(task.desired)) continue;
    const verdict = admitTask(view, node, task, capacity);
    if (verdict === 'unreadable') unreadable.push(task.id);
    else if (verdict === 'rejected')
      changes.push(
        rejection(task, 'constraint', 'assigned node no longer meets constraints', ctx.now),
      );
  }
  const [example] = unreadable;
  if (example === undefined) return bounded(ctx, changes);
  const reason = { kind: 'tasks-unreadable', example, count: unreadable.length } as const;
  return { ...bounded(ctx, changes), reasons: [reason] };
}

/** Returns the change that marks a task as rejected. `enforcer` names the check in Swarm's message, such as `constraint`. */
export function rejection({ id, status }: Task, enforcer: string, err: string, at: number): Change {
  const message = `task rejected by ${enforcer} enforcer`;
  return patchOf('task', id, { status: { ...status, state: 'rejected', at, message, err } });
}

/** Decides whether the task may stay on the node, and takes its share of the capacity if so. */
function admitTask(
  view: View,
  node: Node,
  task: Task,
  capacity: Capacity,
): 'stays' | 'rejected' | 'unreadable' {
  try {
    const needs = needsOf(task);
    const constraints = parseConstraints(placementFor(view, task)?.Constraints ?? []);
    if (!nodeMatches(constraints, node) || !capacity.fits(needs)) return 'rejected';
    capacity.take(needs);
    return 'stays';
  } catch {
    return 'unreadable';
  }
}

/**
 * Returns the placement (constraints) that the task's node must meet.
 * - A global service's task has no placement here: the service's plan stops such a task, which does not count as a failure.
 * - During an update, the task's own placement applies, because the update replaces the tasks that no longer fit.
 * - If only the placement has changed since the task was created, the service's placement applies. No update replaces such a task while
 * its node fits.
 * - Otherwise, the task's own placement applies.
 */
function placementFor(view: View, task: Task): Placement | undefined {
  const service: Service | undefined = view.service(task.serviceId);
  if (service === undefined) return task.spec.Placement;
  if (isGlobal(service)) return undefined;
  if (isActive(service) || isPaused(service) || service.specVersion === task.specVersion)
    return task.spec.Placement;
  const difference = specDifference(service, task);
  const hasOnlyPlacementChanged = difference.placement && !difference.rest;
  return hasOnlyPlacementChanged ? service.spec.TaskTemplate.Placement : task.spec.Placement;
}

/** Returns a plan that fits into one transaction. If changes are left over, it requests another plan at once. */
const bounded = (ctx: Context, changes: readonly Change[]): Plan =>
  changes.length <= limits.planChangesMax
    ? { changes }
    : { changes: changes.slice(0, limits.planChangesMax), wakeAt: ctx.now };
