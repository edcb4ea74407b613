/*
 * A service with local data scales down to its lowest slots (replicas). If a low slot is unhealthy, that would remove the working replicas.
 * So a higher slot stays as a stand-in. The rules:
 *
 * 1. Each unhealthy lower slot has one stand-in, until the lower slot is healthy. The healthiest of the higher slots stay.
 * 2. A stand-in is restarted and updated like any other replica.
 * 3. A higher slot that has never run stands in for nothing.
 * 4. An outdated slot leaves if only its own resources keep the update's new task from starting. So does a slot that finds no node
 *    itself, and only has a reservation.
 * 5. A lower slot needs no stand-in if its task still runs and writes on a node whose daemon is down (`sole-writer.ts`).
 *
 * Nothing marks a stand-in, so any leader derives the same stand-ins from the tasks.
 */
import type { Task } from '../../model/objects.ts';
import { isRefused, isWaiting } from '../../model/task-phase.ts';
import { healthIn } from '../replicas/exits.ts';
import { isHealthyReplica } from '../replicas/health.ts';
import { isIdle, runs, type Slot, wantedOf } from '../replicas/slot.ts';
import { filtersOf } from '../scheduler/filter.ts';
import { loadedNodes } from '../scheduler/load.ts';
import { isPinned, highestBlockedPriority } from '../scheduler/reservation.ts';
import type { View } from '../../store/view.ts';
import { hasInterchangeableReplicas } from '../volume-placement/interchangeable.ts';
import type { ServicePlanBuilder } from './service-plan-builder.ts';
import { hasRespondingWriter } from './sole-writer.ts';

/** Interval at which a lower slot that is starting is checked, because its progress does not wake the plan, ms. */
const healthCheckMs = 1_000;

/** How long a replica must have been healthy to count, ms. Without a health check, one that crashes at once is `running` first. */
const settleMs = 10_000;

/** Returns those of the `higher` slots that stay although the service is scaled down to the `lower` ones. */
export function standInsFor(
  builder: ServicePlanBuilder,
  lower: readonly Slot[],
  higher: readonly Slot[],
): readonly Slot[] {
  const { view, service, now } = builder;
  const unhealthyLower = lower.filter(
    (slot) => !isHealthy(builder, slot) && !hasRespondingWriter(view, slot),
  );
  if (unhealthyLower.length === 0 || !hasInterchangeableReplicas(view, service)) return [];
  const waiting = unhealthyLower.flatMap(wantedOf).filter(isWaiting);
  const candidates = higher
    .filter((slot) => !isIdle(slot) && hasRun(slot))
    .filter((slot) => !blocksUpdate(builder, slot, waiting, higher))
    .filter((slot) => !blocksByReservation(view, slot, waiting));
  // Healthy slots are preferred, and then those that at least run.
  const score = (slot: Slot): number => Number(isHealthy(builder, slot)) + Number(runs(view, slot));
  const standIns = candidates.sort((a, b) => score(b) - score(a)).slice(0, unhealthyLower.length);
  if (standIns.length === 0) return [];
  builder.note({ kind: 'stand-in' }, standIns.length);
  if (unhealthyLower.flatMap(wantedOf).some((task) => !isBlocked(task)))
    builder.wake(now + healthCheckMs);
  return standIns;
}

function isHealthy(builder: ServicePlanBuilder, slot: Slot): boolean {
  const health = healthIn(builder.view, slot, builder.now);
  return (
    isHealthyReplica(health) &&
    health.forMs >= settleMs &&
    wantedOf(slot).every((task) => isReliable(builder, task))
  );
}

/**
 * Reports whether a task's `running` state can be trusted. A task still has that state when a preemption or a drain is about to stop
 * it, and until a node that has just returned reports its exit.
 */
function isReliable(builder: ServicePlanBuilder, task: Task): boolean {
  const { spec, backAt = Number.NEGATIVE_INFINITY } = builder.nodeOf(task) ?? {};
  return builder.now >= backAt + settleMs && !task.displaced && spec?.Availability !== 'drain';
}

/** Reports whether the slot has ever run. The task history may be too short to show the task that ran, so a replacement counts too. */
const hasRun = ({ tasks }: Slot): boolean =>
  tasks.some(({ runningAt, replaces }) => runningAt !== undefined || replaces !== undefined);

/** Reports whether the task makes no progress: it stays on a node that is down, or it was refused a node or an address. */
const isBlocked = (task: Task): boolean => task.isStranded === true || isRefused(task);

/** Reports whether an outdated slot's resources keep a waiting task from starting on its node (rule 4 above). */
function blocksUpdate(
  builder: ServicePlanBuilder,
  slot: Slot,
  waiting: readonly Task[],
  higher: readonly Slot[],
): boolean {
  const { view } = builder;
  const outdated = wantedOf(slot).find((task) => builder.isDirty(task));
  if (outdated === undefined) return false;
  const { nodeId } = outdated;
  const tasksOnNode = [...view.tasksOfNode(nodeId)];
  const isInHigherSlot = ({ id }: Task): boolean =>
    higher.some(({ tasks }) => tasks.some((task) => task.id === id));
  const withoutHigherSlots = tasksOnNode.filter((task) => !isInHigherSlot(task));
  const fitsOnlyWithoutHigherSlots = (task: Task): boolean =>
    !fitsBeside(view, task, nodeId, tasksOnNode) &&
    fitsBeside(view, task, nodeId, withoutHigherSlots);
  return waiting.some((task) => mayUseNode(view, task, nodeId) && fitsOnlyWithoutHigherSlots(task));
}

/** Reports whether the slot finds no node, while its reservation keeps a waiting task off a node that has the capacity (rule 4 above). */
function blocksByReservation(view: View, slot: Slot, waiting: readonly Task[]): boolean {
  const nodeId = wantedOf(slot).find(isBlocked)?.oldReservation?.nodeId;
  if (nodeId === undefined || runs(view, slot)) return false;
  const tasksOnNode = [...view.tasksOfNode(nodeId)];
  return waiting
    .filter(isBlocked)
    .some((task) => mayUseNode(view, task, nodeId) && fitsBeside(view, task, nodeId, tasksOnNode));
}

/** A task may use a node if it is not pinned, or if it is pinned there. */
const mayUseNode = (view: View, task: Task, nodeId: string): boolean =>
  !isPinned(view, task) || highestBlockedPriority(view, task, nodeId) !== undefined;

function fitsBeside(view: View, task: Task, nodeId: string, present: readonly Task[]): boolean {
  const host = loadedNodes(view, present).host(nodeId);
  return host !== undefined && filtersOf(task, view).every(({ accepts }) => accepts(host));
}
