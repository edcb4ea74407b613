/** How the members of a replicated database take turns in an update (`replicas/quorum.ts`). */
import type { Service, Task } from '../model/objects.ts';
import { currentIn } from '../replicas/exits.ts';
import {
  absenceText,
  membersIn,
  nextLookAt,
  type QuorumMember,
  servicesOfQuorum,
} from '../replicas/quorum.ts';
import type { Slot } from '../replicas/slot.ts';
import { hasAffinity } from '../schedule/affinity.ts';
import { quorumOf } from '../spec/quorum-label.ts';
import { isRebooting } from '../spec/reboot-labels.ts';
import { hostOfNode } from '../store/lookups.ts';
import { isGated, stableVersionOf } from './gates.ts';
import type { ServicePlanBuilder } from './service-plan-builder.ts';
import { isActive, rolloutOf } from './update-state.ts';

/**
 * Returns those of the `waiting` slots that may be updated now: all that do not run, or else one whose peers are all up.
 * Plans are committed one after the other, so no lock is needed: a member ceases to be up with the change that replaces it.
 * @param slots all slots of the service
 */
export function membersInTurn(
  builder: ServicePlanBuilder,
  slots: readonly Slot[],
  waiting: readonly Slot[],
): readonly Slot[] {
  if (waiting.length === 0) return [];
  const { view, service, now } = builder;
  const members = servicesOfQuorum(view, quorumOf(service.spec)).flatMap((one) =>
    one.id === service.id ? membersIn(view, service, now, slots) : membersIn(view, one, now),
  );
  const running = new Set(members.flatMap(({ slot, isRunning }) => (isRunning ? slot : [])));
  const stopped = waiting.filter((slot) => !running.has(slot));
  if (stopped.length > 0) return stopped;
  const missing = members
    .map((member) => ({ ...member, absence: member.absence ?? probationOf(builder, member) }))
    .filter(({ absence }) => absence !== undefined);
  const next = waiting.find((slot) => missing.every((member) => member.slot === slot));
  if (next !== undefined) return [next];
  builder.wake(nextLookAt(missing, now));
  builder.note({ kind: 'update-member', missing: absenceText(missing) }, waiting.length);
  return [];
}

/** Explains why a member that is up cannot be relied on yet. */
function probationOf(builder: ServicePlanBuilder, member: QuorumMember): string | undefined {
  const { view, service: own, now } = builder;
  const { service, slot, health, nodeId } = member;
  const task = currentIn(slot) as Task;
  const { byUpdate = false, specVersion, restarts = 0 } = task;
  // A member with data is about to stop with its node. The reboot waits for moves, so they must not wait for it.
  if (isRebooting(view.node(nodeId)) && hasAffinity(view, task) && own.moving === undefined)
    return `awaits the reboot of node ${hostOfNode(view, nodeId)}`;
  const { monitorMs } = rolloutOf(service);
  if ((byUpdate || restarts > 0) && health.forMs < monitorMs) {
    builder.wake(now + monitorMs - health.forMs);
    return `is monitored for ${monitorMs / 1_000} s`;
  }
  // a service's own gates are in its plan, and may need several canaries
  const isCanary = service.id !== own.id && isTesting(service, specVersion);
  return isCanary ? 'has yet to pass its gates' : undefined;
}

const isTesting = (service: Service, taskVersion: number): boolean =>
  isActive(service) && isGated(service) && taskVersion > stableVersionOf(service);
