// Makes the members (replicas) of a replicated database take turns in an update, by the rule in `replicas/quorum.ts`: a member is
// stopped only while all others are up. An "awaited" member keeps the others from being updated. It is either not up, or up but not
// reliable yet, for example because it has only just been updated itself.
import { limits } from '../../common/limits.ts';
import type { Service, Task } from '../../model/objects.ts';
import { currentIn, exitsIn } from '../replicas/exits.ts';
import {
  absenceText,
  unreportedText,
  isHeldByBackup,
  isUp,
  nextCheckAt,
  type QuorumMember,
} from '../replicas/quorum.ts';
import type { Slot } from '../replicas/slot.ts';
import { hasAffinity } from '../scheduler/affinity.ts';
import { isRebooting } from '../../spec/labels/reboot.ts';
import { hostOfNode, isNodeUp } from '../../store/lookups.ts';
import { isGated, stableVersionOf } from './gates.ts';
import { failsWithNewest, isForcedRestart, membersOfPlan, needsRepair } from './member-versions.ts';
import type { ServicePlanBuilder } from './service-plan-builder.ts';
import { isActive, rolloutOf } from './update-state.ts';

/** A member that an update waits for. */
interface AwaitedMember extends QuorumMember {
  /** The wait is part of a healthy rollout, and ends by itself. */
  readonly isRoutine: boolean;
}

/**
 * Returns those of the `waiting` slots (members) that may be updated now. If there are none, the plan records the reason, and when to
 * check again. Plans are committed one after the other, so no lock is needed: a member ceases to be up with the change that replaces it.
 * @param slots all slots of the service
 */
export function membersInTurn(
  builder: ServicePlanBuilder,
  slots: readonly Slot[],
  waiting: readonly Slot[],
): readonly Slot[] {
  if (waiting.length === 0) return [];
  const members = membersOfPlan(builder, slots);
  const isNewVersionFailing = members.some((member) => failsWithNewest(builder, member));

  // Members that do not run are updated all at once, because that stops nothing. While the new version fails on some member, they get
  // it only if their old version is not worth keeping.
  const running = new Set(members.filter(({ isRunning }) => isRunning).map(({ slot }) => slot));
  const stopped = waiting.filter(
    (slot) => !running.has(slot) && (!isNewVersionFailing || needsRepair(builder, slot)),
  );
  if (stopped.length > 0) return stopped;

  // Otherwise one member is updated, preferably one that has no other member to wait for.
  const awaited = members.flatMap((member) => awaitedMember(builder, member) ?? []);
  const chosen =
    waiting.find((slot) => awaited.every((member) => member.slot === slot)) ??
    unhealthySlotToUpdate(builder, waiting, awaited, isNewVersionFailing);
  if (chosen !== undefined) return [chosen];

  noteWait(builder, awaited, waiting.length);
  return [];
}

/**
 * Returns the slot of an unhealthy member that may be updated although other members are awaited. There are two such cases:
 * - All awaited members are unhealthy, and the new version is not failing. The update may be their repair.
 * - All awaited members are unhealthy or dead, and the update only restarts this member. Its node would do that within minutes anyway.
 */
function unhealthySlotToUpdate(
  builder: ServicePlanBuilder,
  waiting: readonly Slot[],
  awaited: readonly AwaitedMember[],
  isNewVersionFailing: boolean,
): Slot | undefined {
  const mayBeRepair = !isNewVersionFailing && awaited.every((one) => isUnhealthy(builder, one));
  const areAllUnhealthyOrDead = awaited.every((one) => isUnhealthy(builder, one) || isDead(one));
  const mayGoFirst = (member: AwaitedMember): boolean => {
    if (!isUnhealthy(builder, member)) return false;
    return mayBeRepair || (areAllUnhealthyOrDead && isForcedRestart(builder, member.slot));
  };
  return waiting.find((slot) => awaited.some((one) => one.slot === slot && mayGoFirst(one)));
}

/** Records which members the update waits for, and requests a plan for when that may change. */
function noteWait(
  builder: ServicePlanBuilder,
  awaited: readonly AwaitedMember[],
  waitingCount: number,
): void {
  builder.wake(nextCheckAt(awaited, builder.now));
  for (const { reportDueAt } of awaited) if (reportDueAt > builder.now) builder.wake(reportDueAt);
  const isRoutine = awaited.every((member) => member.isRoutine);
  builder.note({ kind: 'update-member', missing: absenceText(awaited), isRoutine }, waitingCount);
}

/** Reports whether the member is known to run, and only its health check keeps it from being up. */
const isUnhealthy = ({ view, now }: ServicePlanBuilder, member: QuorumMember): boolean =>
  member.health.state === 'unhealthy' &&
  member.isRunning &&
  now >= member.reportDueAt &&
  !isHeldByBackup(view, member);

/** Reports whether the member has failed or is down with its node, so that waiting in a rollout will not bring it back. */
const isDead = ({ health, isRoutine }: AwaitedMember): boolean =>
  !isRoutine && ['down', 'ended', 'restart-loop', 'unknown'].includes(health.state);

/** Returns the member with the reason (`absence`) why an update waits for it, or undefined if the update need not wait for it. */
function awaitedMember(
  builder: ServicePlanBuilder,
  member: QuorumMember,
): AwaitedMember | undefined {
  const { view, service: plannedService } = builder;
  const { slot, nodeId } = member;
  if (!isUp(member)) return { ...member, isRoutine: isComingUp(builder, member) };
  const task = currentIn(slot) as Task;
  // A member with local data is about to stop with its rebooting node. A reboot waits for task moves, so a move must not wait for a reboot.
  const isMove = plannedService.moving !== undefined;
  const stopsWithReboot = isRebooting(view.node(nodeId)) && hasAffinity(view, task);
  if (stopsWithReboot && !isMove) {
    const absence = `awaits the reboot of node ${hostOfNode(view, nodeId)}`;
    return { ...member, absence, isRoutine: false };
  }
  const absence = probationOf(builder, member, task);
  return absence === undefined ? undefined : { ...member, absence, isRoutine: true };
}

/** Reports whether the member should be up soon: its backup holds it, or it is in a start that has neither failed nor taken minutes. */
function isComingUp({ view, now }: ServicePlanBuilder, member: QuorumMember): boolean {
  const { slot, health, nodeId } = member;
  const isNodeInUse = isNodeUp(view, nodeId) && view.node(nodeId)?.spec.Availability !== 'drain';
  if (nodeId !== '' && !isNodeInUse) return false;
  if (health.state === 'up') return isHeldByBackup(view, member);
  const startedAt = currentIn(slot)?.meta.createdAt ?? now;
  const hasFailed = exitsIn(slot).length > 0;
  return health.state === 'down' && !hasFailed && now - startedAt < limits.memberWaitMs;
}

/** Explains why a member that is up cannot be relied on yet. It may request another plan for the end of the member's monitor period. */
function probationOf(
  builder: ServicePlanBuilder,
  member: QuorumMember,
  { byUpdate = false, specVersion, restarts = 0 }: Task,
): string | undefined {
  const { view, service: plannedService, now } = builder;
  const { service, health, reportDueAt } = member;
  if (now < reportDueAt) return unreportedText(view, member);
  const { monitorMs } = rolloutOf(service);
  if ((byUpdate || restarts > 0) && health.forMs < monitorMs) {
    builder.wake(now + monitorMs - health.forMs);
    return `is monitored for ${monitorMs / 1_000} s`;
  }
  // Another service's canary must first pass its gates: the wait and the URL check. `canaries.ts` handles this service's own canaries.
  const isCanary = service.id !== plannedService.id && isTesting(service, specVersion);
  return isCanary ? 'has yet to pass its gates' : undefined;
}

const isTesting = (service: Service, taskVersion: number): boolean =>
  isActive(service) && isGated(service) && taskVersion > stableVersionOf(service);
