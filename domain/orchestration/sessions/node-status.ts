// The changes to a stored node when it connects (`nodeReady`), misses heartbeats (`nodesSilent`), stops (`nodeStops`) or leaves
// (`nodeLeft`). A "hello" is the message that opens an agent's session.
//
// A node that is down keeps its tasks for a grace period. Afterwards it is "given up", and its tasks may be replaced. In a "mass failure",
// half of the nodes or more fall silent together. They are then given up one by one, each at its own "eviction time".
//
// These fields of a node that is down record this:
// - `absence.reason` and `absence.since`: why and since when it is down.
// - `absence.until`: until when it keeps all its tasks, whatever their labels.
// - `absence.graceFrom`: when the tasks' own grace periods begin.
// - `heldUntil`: when the next grace period of any of its tasks ends. It is absent once the node is given up.
import { Fault } from '../../common/errors.ts';
import { limits } from '../../common/limits.ts';
import type { Node, NodeDescription } from '../../model/objects.ts';
import type { Absence, Outage } from '../../model/outage.ts';
import { sameJson } from '../../common/same-data.ts';
import { parseAddress } from '../../common/address.ts';
import { stopGraceMs } from '../../spec/labels/cluster.ts';
import { compact } from '../../common/compact.ts';
import { type Change, patchNode } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';
import { isTerminal } from '../../common/task-state.ts';
import { preservedKeyFields } from './issued-keys.ts';
import { absenceOf, isGivenUp } from '../../model/node-state.ts';
import { heldUntil, flapCooldownMs, withOutage } from './outages.ts';

/** Handles a node's hello: marks the node as ready and stores its description. Returns no change if nothing is new. */
export function nodeReady(
  view: View,
  nodeId: string,
  description: NodeDescription,
  now: number,
): readonly Change[] {
  const node = view.node(nodeId);
  if (node === undefined) throw new Fault('NotFound', `node ${nodeId} not found`);
  const withAddress = withReportedAddress(node, description);
  if (node.status.state !== 'ready')
    return [
      patchNode(nodeId, {
        ...descriptionFields(node, description),
        ...readyAgainFields(withAddress, now),
      }),
    ];
  return descriptionChanges(node, description, heardFields(node, now));
}

/** Returns the fields that clear `isUnheard`, the mark that a new leader sets until the node has contacted it. */
const heardFields = ({ isUnheard }: Node, now: number): object =>
  isUnheard ? { isUnheard: undefined, heardAt: now } : {};

/** Returns the fields that store a description, or `{}` if it is unchanged. A description is large, and every manager stores it. */
export const descriptionFields = (node: Node, description: NodeDescription) =>
  sameJson(node.description, description) ? {} : { ...preservedKeyFields(node), description };

function descriptionChanges(
  node: Node,
  description: NodeDescription,
  extraFields: object = {},
): readonly Change[] {
  const withAddress = withReportedAddress(node, description);
  const fields = {
    ...descriptionFields(node, description),
    ...(withAddress !== node && { status: withAddress.status }),
    ...(node.stoppedAt !== undefined && { stoppedAt: undefined }),
    ...extraFields,
  };
  return Object.keys(fields).length === 0 ? [] : [patchNode(node.id, fields)];
}

/** Stores a description that the node has sent separately, after its hello. */
export function nodeDescribed(
  view: View,
  nodeId: string,
  description: NodeDescription,
): readonly Change[] {
  const node = view.node(nodeId);
  return node === undefined ? [] : descriptionChanges(node, description);
}

/** Returns the node with its reported address, if that is new and valid. Constraints and the API use this address. */
function withReportedAddress(node: Node, { addr }: NodeDescription): Node {
  const { status } = node;
  return addr === undefined || addr === status.addr || parseAddress(addr) === undefined
    ? node
    : { ...node, status: { ...status, addr } };
}

/** Returns the fields that make a node ready again after it was down. A flapping node also gets a cooldown (`restUntil`). */
export function readyAgainFields(node: Node, now: number) {
  const cooldownMs = flapCooldownMs(node.outages ?? [], now);
  const message =
    cooldownMs > 0
      ? `node is flapping: new tasks prefer other nodes for ${cooldownMs / 1_000} s`
      : '';
  const status: Node['status'] = { ...node.status, state: 'ready', message };
  const restUntil = cooldownMs > 0 ? now + cooldownMs : undefined;
  const cleared = { heldUntil: undefined, engineAwaySince: undefined, barredUntil: undefined };
  const { reason } = absenceOf(node) ?? {};
  const mayHaveRebooted = isGivenUp(node) || reason === 'silent' || reason === 'mass-failure';
  const backAt = mayHaveRebooted ? now : undefined;
  return {
    status,
    restUntil,
    backAt,
    ...heardFields(node, now),
    ...cleared,
    absence: undefined,
    stoppedAt: undefined,
    refusedAt: undefined,
    unansweredAt: undefined,
    unreachableAt: undefined,
  };
}

/** Returns the fields that record a node's absence. Without `heldUntil`, the node is given up. */
export const absentFields = (absence: Absence, heldUntil: number | undefined) => ({
  heldUntil,
  absence: compact({
    ...absence,
    heldUntil,
    lost: heldUntil === undefined ? undefined : absence.lost,
  }),
});

/**
 * Declares nodes down that have missed their heartbeats, and records the earliest time at which each node may lose its tasks.
 * - A node whose daemon was stopped on purpose keeps its tasks for the stop's grace period. That does not count as an outage.
 * - Any other node gets an entry in `outages`, and an eviction time: now, or later in a mass failure. A node that has no tasks, or was
 *   already given up, gets no eviction time.
 * @param isSilent whether another node, which is not down yet, has missed heartbeats, too
 * @param silentMs how long the leader has waited for a node's heartbeat
 */
export function nodesSilent(
  view: View,
  nodeIds: readonly string[],
  now: number,
  isSilent: (nodeId: string) => boolean,
  silentMs: (nodeId: string) => number = () => 0,
): readonly Change[] {
  const nodes = nodeIds
    .map((id) => view.node(id))
    .filter((node): node is Node => node !== undefined && !isDeclaredSilent(node));
  const stoppedChanges: Change[] = [];
  const failedNodes: Node[] = [];
  for (const node of nodes) {
    const until = stoppedUntil(view, node, now);
    if (until === undefined) {
      failedNodes.push(node);
      continue;
    }
    const hold = holdFields(node, 'daemon-stopped', until, now, silentMs(node.id));
    stoppedChanges.push(patchNode(node.id, { ...downFields(node, stoppedMessage), ...hold }));
  }
  // Tasks that were already given up while the engine did not respond get no second grace period.
  const hasTasksToKeepByNode = new Map(
    failedNodes.map((node) => [node.id, !isGivenUp(node) && hasTasks(view, node.id)]),
  );
  const evictionTimes = heldUntil(view.list('node'), hasTasksToKeepByNode, now, isSilent);
  const failedChanges = failedNodes.map((node, i) =>
    nodeFailed(node, evictionTimes[i], now, silentMs(node.id)),
  );
  return [...stoppedChanges, ...failedChanges];
}

/** Returns the change that marks a node as down after an unplanned silence, and records the outage. */
function nodeFailed(
  node: Node,
  evictionTime: number | undefined,
  now: number,
  silentForMs: number,
): Change {
  const outage: Outage =
    evictionTime === undefined ? { at: now } : { at: now, givenUpAt: evictionTime };
  const isEvictionDelayed = evictionTime !== undefined && evictionTime > now;
  const reason = isEvictionDelayed ? 'mass-failure' : 'silent';
  return patchNode(node.id, {
    ...downFields(node),
    ...holdFields(node, reason, evictionTime, now, silentForMs),
    outages: withOutage(node.outages ?? [], outage),
  });
}

/**
 * Returns the fields that keep a silent node's tasks in place.
 * @param until the earliest time at which the node may lose a task; undefined if it keeps none
 */
function holdFields(
  node: Node,
  reason: Absence['reason'],
  until: number | undefined,
  now: number,
  silentForMs: number,
): ReturnType<typeof absentFields> {
  const earlierAbsence = absenceOf(node);
  // An earlier absence caps this time. Otherwise a node that alternates between silence and a dead engine would keep its tasks for ever.
  const lastHeardAt = Math.min(now - silentForMs, earlierAbsence?.until ?? now);
  const evictionDelayMs = reason === 'mass-failure' && until ? until - now : 0;
  const graceFrom = lastHeardAt + evictionDelayMs;
  const absence = { since: now, ...earlierAbsence, reason, until: until ?? now, graceFrom };
  // This assumes the default grace period. The node's plan corrects the time if labels set another one.
  const graceEnd = until && Math.max(until, graceFrom + limits.outageGraceMs);
  return absentFields(absence, graceEnd);
}

/** Reports whether the node was already declared silent. A node that is down only because of its engine can still fall silent. */
const isDeclaredSilent = ({ status, engineAwaySince }: Node): boolean =>
  status.state === 'down' && engineAwaySince === undefined;

/** Reports whether the node has a task that has not reached a terminal state. */
export const hasTasks = (view: View, nodeId: string): boolean => {
  for (const { status } of view.tasksOfNode(nodeId)) if (!isTerminal(status.state)) return true;
  return false;
};

/** Marks a node that has left the swarm as down, without a grace period for its tasks. */
export function nodeLeft(view: View, nodeId: string): readonly Change[] {
  const node = view.node(nodeId);
  if (node === undefined) return [];
  if (isDeclaredSilent(node) && absenceOf(node) === undefined) return [];
  return [patchNode(nodeId, { ...downFields(node), heldUntil: undefined, absence: undefined })];
}

/** Ends the grace periods of all tasks of a node that is down. */
export function nodeGivenUp(node: Node): Change {
  const absence = absenceOf(node);
  return patchNode(node.id, absence ? absentFields(absence, undefined) : { heldUntil: undefined });
}

/** Ends the flap cooldown. */
export const endFlapCooldown = ({ id, status }: Node): Change =>
  patchNode(id, { restUntil: undefined, status: { ...status, message: '' } });

/**
 * Returns the fields that mark a node as down.
 * @param message defaults to Swarm's text, whatever the reason is
 */
export const downFields = ({ status }: Node, message = 'heartbeat failure') => ({
  status: { ...status, state: 'down' as const, message },
  restUntil: undefined,
  engineAwaySince: undefined,
});

const stoppedMessage = 'natswarm was stopped on this node; its containers keep running';

/** Records that the node's daemon stops on purpose, usually for a restart. Nothing else changes yet. */
export const nodeStops = (view: View, nodeId: string, now: number): readonly Change[] =>
  view.node(nodeId) === undefined ? [] : [patchNode(nodeId, { stoppedAt: now })];

/** Returns until when a silent node keeps its tasks because its daemon was stopped, or undefined if no such grace period applies. */
function stoppedUntil(view: View, node: Node, now: number): number | undefined {
  const { stoppedAt, engineAwaySince } = node;
  if (stoppedAt === undefined || isGivenUp(node)) return undefined;
  // an engine that was away before has its own grace period
  const until =
    engineAwaySince === undefined
      ? stoppedAt + stopGraceMs(view.cluster()?.spec.Labels ?? {})
      : absenceOf(node)?.until;
  return until !== undefined && until > now ? until : undefined;
}

/** The phase of a node, as `natswarm tree` shows it. */
export type NodePhase =
  'unknown' | 'ready' | 'silent' | 'down' | 'resting' | 'draining' | 'drained';

/**
 * Returns the node's phase for `natswarm tree`.
 * @param isSilent whether the node's heartbeats are overdue
 */
export function nodePhase(view: View, id: string, isSilent: boolean): NodePhase {
  const node = view.node(id);
  if (node === undefined) return 'unknown';
  if (node.status.state === 'down') return 'down';
  if (isSilent) return 'silent';
  if (node.status.state === 'unknown') return 'unknown';
  if (node.spec.Availability === 'drain') return hasTasks(view, id) ? 'draining' : 'drained';
  return node.restUntil === undefined ? 'ready' : 'resting';
}
