import { limits } from '../common/limits.ts';
import type { Node, Task } from './objects.ts';
import type { Absence } from './outage.ts';

// Queries about a node's health. When a node goes down, each of its tasks stays there for a grace period, and is "lost" afterwards.
// The node is "given up" once all of its tasks are lost.

/** Reports whether the node is down and the grace periods of all its tasks have ended. */
export const isGivenUp = ({ status, heldUntil }: Node): boolean =>
  status.state === 'down' && heldUntil === undefined;

/**
 * Returns why and since when a node is down. Returns undefined if it is not down, has left the swarm, is blocked, or was given up by a
 * leader of version 0.2.
 */
export function absenceOf(node: Node): Absence | undefined {
  const { status, absence, heldUntil } = node;
  if (status.state !== 'down') return undefined;
  // `heldUntil` is when the next task's grace period ends. The stored absence is current only if it has the same value as the node.
  if (absence !== undefined && absence.heldUntil === heldUntil) return absence;
  if (heldUntil === undefined) return undefined;
  // A leader of version 0.2 began this grace period without recording an absence, so one is derived from the other fields.
  return { reason: derivedAbsenceReason(node), since: node.meta.updatedAt, until: heldUntil };
}

function derivedAbsenceReason({ engineAwaySince, stoppedAt }: Node): Absence['reason'] {
  if (engineAwaySince) return 'engine-away';
  if (stoppedAt) return 'daemon-stopped';
  return 'mass-failure';
}

/** Returns when a node that is down was last known to work, ms; undefined if it is not down. */
export function downSince(node: Node | undefined): number | undefined {
  if (node?.status.state !== 'down') return undefined;
  const { since = node.meta.updatedAt, graceFrom = since } = absenceOf(node) ?? {};
  return Math.min(since, graceFrom);
}

/** Reports whether the task's grace period on this node has ended. The task may still stay there (see `holdOf`). */
export const isLostWith = (node: Node | undefined, { id }: Pick<Task, 'id'>): boolean =>
  node === undefined || isGivenUp(node) || absenceOf(node)?.lost?.includes(id) === true;

/** Reports whether this change of the node, from `before` to `after`, has made the task lost. */
export const isNewlyLost = (
  { before, after }: Partial<Record<'before' | 'after', Node | undefined>>,
  task: Task,
): boolean => isLostWith(after, task) && !isLostWith(before, task);

/**
 * Returns until when other work waits for a node that is down, ms, or 0 once the node is given up. It assumes the default grace period,
 * because a longer one from a label is only meant to keep tasks on the node, and must not delay other work.
 */
export function expectedUntil(node: Node): number {
  const { until = 0, graceFrom = Number.NEGATIVE_INFINITY } = absenceOf(node) ?? {};
  return isGivenUp(node) ? 0 : Math.max(until, graceFrom + limits.outageGraceMs);
}

/** Reports whether the node may get new tasks: it is ready, and neither paused nor drained. */
export const isSchedulable = ({ status, spec }: Node): boolean =>
  status.state === 'ready' && spec.Availability === 'active';

/** Reports whether only the node's daemon has stopped, and the grace period for such a stop has not ended. */
export const isInStopGrace = (node: Node): boolean =>
  node.stoppedAt !== undefined && node.engineAwaySince === undefined && !isGivenUp(node);

/**
 * Reports whether the host or the containers of a stopped daemon do not respond to probes. It is false if either time is absent, or if
 * the unanswered probe dates from before the present stop.
 */
export const isUnresponsive = ({ unansweredAt = -Infinity, stoppedAt = Infinity }: Node): boolean =>
  unansweredAt >= stoppedAt;

/** Reports whether the node is down because its daemon sends no heartbeats, rather than because of its engine. */
export const isSilent = (node: Node | undefined): boolean =>
  node?.status.state === 'down' && node.engineAwaySince === undefined;

/**
 * Reports whether the node sends no heartbeats, and no probe reaches its host either. An `unreachableAt` from before the present outage
 * is ignored: earlier versions of natswarm did not clear the field.
 */
export const isUnreachable = (node: Node | undefined): boolean =>
  node?.unreachableAt !== undefined &&
  isSilent(node) &&
  node.unreachableAt >= (absenceOf(node)?.since ?? 0);

/** Reports whether clients may be sent to the node's tasks. */
export function takesClients(node: Node | undefined): boolean {
  if (node === undefined) return false;
  if (node.status.state !== 'down') return true;
  // Containers keep serving while only their node's daemon is stopped, unless probes show otherwise.
  return isInStopGrace(node) && !isUnresponsive(node);
}

/** Reports whether the node is down, or has been removed. */
export const isDown = (node: Node | undefined): boolean =>
  node === undefined || node.status.state === 'down';

/** Reports whether the node is down only because its natswarm is too old. Its containers run, and its volumes are intact. */
export const isOutdated = (node: Node | undefined): boolean =>
  node?.status.state === 'down' && node.refusedAt !== undefined;
