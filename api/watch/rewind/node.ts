import { limits } from '../../../domain/common/limits.ts';
import type { ManagerPlace, Node, NodeState } from '../../../domain/model/objects.ts';
import type { NodeRole, NodeSpec } from '../../../domain/model/spec.ts';
import { compact } from '../../../domain/common/compact.ts';
import { type History, type Step, unknownTime } from './history.ts';

// Reconstructs a node as it was at a past time, `at`. A `Step` is one event of the node. Its `History` has the events `before` and `after`
// that time, oldest first. `unknownTime` (0) stands for a time that the events do not reveal.

const changesState = ({ state, previousState }: Step): boolean => state !== previousState;

/**
 * Returns the node as it was at that time, or undefined if it was not in the swarm.
 * @param present the node as it is now, or undefined if it was removed
 * @param losses the times at which the leader declared tasks on this node lost, the oldest first, ms
 */
export function nodeAt(
  present: Node | undefined,
  history: History,
  losses: readonly number[],
  at: number,
): Node | undefined {
  const [nextEvent] = history.after;
  const node = present ?? (nextEvent && removedNode(nextEvent));
  if (node === undefined) return undefined;
  const joinedLater = node.meta.createdAt > at || nextEvent?.action === 'created';
  if (joinedLater) return undefined;
  const { id, description, spec, status, manager } = node;
  // The first later event records the state before it. Without one, the state has not changed since.
  const state = (nextEvent?.previousState ?? status.state) as NodeState;
  const isSameState = present !== undefined && !history.after.some(changesState);
  const stillDown = isSameState ? present : undefined;
  const outage = state === 'down' ? outageAt(stillDown, history, losses, at) : {};
  const role = (history.before.at(-1)?.role ?? node.role) as NodeRole;
  const reachability: ManagerPlace['reachability'] = state === 'down' ? 'unreachable' : 'reachable';
  return compact({
    id,
    meta: { ...node.meta, updatedAt: history.before.at(-1)?.at ?? unknownTime },
    spec: { ...spec, Availability: availabilityAt(spec, history) },
    role,
    description,
    status: { ...status, state },
    manager:
      role === 'manager' ? { addr: '', bus: '', route: '', ...manager, reachability } : undefined,
    ...outage,
  });
}

/** Reconstructs a removed node from one of its events. */
const removedNode = ({ id = '', hostname = '', role, availability }: Step): Node => ({
  id,
  meta: { version: 0, createdAt: unknownTime, updatedAt: unknownTime },
  spec: { Labels: {}, Role: role, Availability: availability } as NodeSpec,
  role: role as NodeRole,
  description: {
    hostname,
    platform: { architecture: '', os: '' },
    resources: { nanoCpus: 0, memoryBytes: 0 },
    engine: { version: '', labels: {}, plugins: [] },
  },
  status: { state: 'down', message: '', addr: '' },
});

/**
 * Returns the node's availability at the requested time. Events do not record the previous value. So if there is no earlier event and the
 * next event changed the availability, the value is guessed: `drain` before a change to `active`, and `active` before any other change.
 */
function availabilityAt(spec: NodeSpec, { before, after }: History): NodeSpec['Availability'] {
  const [lastEvent, nextEvent] = [before.at(-1), after[0]];
  if (nextEvent === undefined) return spec.Availability;
  const opposite = nextEvent.availability === 'active' ? 'drain' : 'active';
  const inferred = nextEvent.changed?.includes('Availability') ? opposite : nextEvent.availability;
  return (lastEvent?.availability ?? inferred) as NodeSpec['Availability'];
}

/**
 * Returns the outage fields of a node that was down at that time. The leader leaves a down node's tasks in place for a while, which is
 * called a hold. Events do not record its end (`heldUntil`), so that is inferred from when the first task was lost or the node came back.
 * @param stillDown the present node, if it is still in the same outage. Only then is the outage's cause known.
 */
function outageAt(
  stillDown: Node | undefined,
  { before, after }: History,
  losses: readonly number[],
  at: number,
): Partial<Node> {
  const { outages, stoppedAt, engineAwaySince, absence } = stillDown ?? {};
  const since = before.findLast(changesState)?.at ?? outages?.at(-1)?.at ?? unknownTime;
  const lostAt = losses.find((time) => time >= since);
  const backAt = after.find(changesState)?.at;
  const inferredHoldEnd = lostAt ?? backAt ?? stillDown?.heldUntil ?? since;
  // The hold ended at the latest when the node came back.
  const holdEndedAt = Math.min(inferredHoldEnd, backAt ?? Infinity);
  const wasStillHeld = since !== unknownTime && holdEndedAt > at;
  const heldUntil = wasStillHeld ? holdEndedAt : undefined;
  // A node that just stops responding keeps its tasks only for the grace period. A longer wait had another reason, such as a stopped
  // daemon, and `until` is when that reason ended.
  const graceFrom = holdEndedAt - limits.outageGraceMs;
  const until = graceFrom <= since ? since : holdEndedAt;
  return compact({
    outages: [{ at: since }],
    stoppedAt,
    engineAwaySince,
    heldUntil,
    absence: compact({
      reason: 'silent' as const,
      since,
      until,
      graceFrom,
      ...absence,
      lost: undefined,
      heldUntil,
    }),
  });
}
