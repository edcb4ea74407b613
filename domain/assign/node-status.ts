import { Fault } from '../errors.ts';
import type { Node, NodeDescription, Outage } from '../model/objects.ts';
import { sameJson } from '../same-data.ts';
import { parseAddress } from '../address.ts';
import { stopGraceMs } from '../spec/cluster-labels.ts';
import { type Change, patchNode } from '../store/changes.ts';
import type { View } from '../store/view.ts';
import { isTerminal } from '../task-state.ts';
import { keptKeys } from './issued-keys.ts';
import { isGivenUp } from '../model/node-state.ts';
import { heldUntil, restMs, withOutage } from './outages.ts';

/** Handles a node's hello: it is ready, with this description. Returns no change if nothing is new. */
export function nodeReady(
  view: View,
  nodeId: string,
  description: NodeDescription,
  now: number,
): readonly Change[] {
  const node = view.node(nodeId);
  if (node === undefined) throw new Fault('NotFound', `node ${nodeId} not found`);
  const at = moved(node, description);
  if (node.status.state !== 'ready')
    return [patchNode(nodeId, { ...news(node, description), ...backFields(at, now) })];
  return describedAt(node, description);
}

/** The description if it has changed. It is large, and every record goes to the disks of all managers. */
export const news = (node: Node, description: NodeDescription) =>
  sameJson(node.description, description) ? {} : { ...keptKeys(node), description };

function describedAt(node: Node, description: NodeDescription): readonly Change[] {
  const at = moved(node, description);
  const fields = {
    ...news(node, description),
    ...(at !== node && { status: at.status }),
    ...(node.stoppedAt !== undefined && { stoppedAt: undefined }),
  };
  return Object.keys(fields).length === 0 ? [] : [patchNode(node.id, fields)];
}

/** Applies a node's description that was delayed after its hello. */
export function nodeDescribed(
  view: View,
  nodeId: string,
  description: NodeDescription,
): readonly Change[] {
  const node = view.node(nodeId);
  return node === undefined ? [] : describedAt(node, description);
}

/** Takes the reported address if it is valid. Constraints and the API use it. */
function moved(node: Node, { addr }: NodeDescription): Node {
  const { status } = node;
  return addr === undefined || addr === status.addr || parseAddress(addr) === undefined
    ? node
    : { ...node, status: { ...status, addr } };
}

/** The fields of a node that was down and is ready again. */
export function backFields(node: Node, now: number) {
  const rest = restMs(node.outages ?? [], now);
  const message = rest > 0 ? `node is flapping: no new tasks for ${rest / 1_000} s` : '';
  const status: Node['status'] = { ...node.status, state: 'ready', message };
  const restUntil = rest > 0 ? now + rest : undefined;
  const over = { heldUntil: undefined, engineAwaySince: undefined, barredUntil: undefined };
  return { status, restUntil, ...over, stoppedAt: undefined, unansweredAt: undefined };
}

/**
 * Declares silent nodes down. Their tasks are lost: at once, one node after the other if many nodes are lost together, or after a
 * grace period if the daemon was stopped on purpose.
 * @param isSilent whether another node, which is not down yet, has missed heartbeats, too
 */
export function nodesSilent(
  view: View,
  nodeIds: readonly string[],
  now: number,
  isSilent: (nodeId: string) => boolean,
): readonly Change[] {
  const nodes = nodeIds
    .map((id) => view.node(id))
    .filter((node): node is Node => node !== undefined && !isLost(node));
  const stopped: Change[] = [];
  const lost: Node[] = [];
  for (const node of nodes) {
    const until = stoppedUntil(view, node, now);
    if (until === undefined) lost.push(node);
    else stopped.push(patchNode(node.id, stoppedFields(node, until)));
  }
  return [...stopped, ...nodesLost(view, lost, now, isSilent)];
}

function nodesLost(
  view: View,
  nodes: readonly Node[],
  now: number,
  isSilent: (nodeId: string) => boolean,
): readonly Change[] {
  if (nodes.length === 0) return [];
  // tasks that were given up with the engine are not held again
  const silent = new Map(
    nodes.map((node) => [node.id, !isGivenUp(node) && hasTasks(view, node.id)]),
  );
  const held = heldUntil(view.list('node'), silent, now, isSilent);
  return nodes.map((node, i) => {
    const until = held[i];
    const outage: Outage = { at: now, ...(until !== undefined && { givenUpAt: until }) };
    return patchNode(node.id, {
      ...down(node),
      outages: withOutage(node.outages ?? [], outage),
      heldUntil: until !== undefined && until > now ? until : undefined,
    });
  });
}

/** The node was already declared silent. If only its engine is away, it can still fall silent. */
const isLost = ({ status, engineAwaySince }: Node): boolean =>
  status.state === 'down' && engineAwaySince === undefined;

export const hasTasks = (view: View, nodeId: string): boolean => {
  for (const { status } of view.tasksOfNode(nodeId)) if (!isTerminal(status.state)) return true;
  return false;
};

export function nodeLeft(view: View, nodeId: string): readonly Change[] {
  const node = view.node(nodeId);
  if (node === undefined) return [];
  if (isLost(node) && node.heldUntil === undefined) return [];
  return [patchNode(nodeId, { ...down(node), heldUntil: undefined })];
}

/** Ends a hold or flap cooldown: the node is given up, or gets tasks again. */
export const nodeGivenUp = ({ id, status }: Node): Change =>
  patchNode(id, {
    heldUntil: undefined,
    restUntil: undefined,
    ...(status.state === 'ready' && { status: { ...status, message: '' } }),
  });

const down = ({ status }: Node) => ({
  // Swarm's words, whatever the reason
  status: { ...status, state: 'down' as const, message: 'heartbeat failure' },
  restUntil: undefined,
  engineAwaySince: undefined,
});

const message = 'natswarm was stopped on this node; its containers keep running';

/** Records that the node's daemon stops on purpose, usually for a restart. Nothing else changes yet. */
export const nodeStops = (view: View, nodeId: string, now: number): readonly Change[] =>
  view.node(nodeId) === undefined ? [] : [patchNode(nodeId, { stoppedAt: now })];

/** Until when a silent node keeps its tasks because its daemon was stopped; undefined if it was not. */
export function stoppedUntil(
  view: View,
  { stoppedAt, engineAwaySince, heldUntil }: Node,
  now: number,
): number | undefined {
  if (stoppedAt === undefined) return undefined;
  // an engine that was away before has its own grace period
  const until =
    engineAwaySince === undefined
      ? stoppedAt + stopGraceMs(view.cluster()?.spec.Labels ?? {})
      : heldUntil;
  return until !== undefined && until > now ? until : undefined;
}

/** The fields of such a node. It is down, but this does not count as an outage. */
export const stoppedFields = ({ status }: Node, until: number) =>
  ({
    status: { ...status, state: 'down', message },
    heldUntil: until,
    restUntil: undefined,
    engineAwaySince: undefined,
  }) as const;

/** The phase of a node, as `natswarm tree` shows it. */
export type NodePhase =
  | 'unknown'
  | 'ready'
  | 'silent'
  | 'down'
  | 'resting'
  | 'draining'
  | 'drained';

/** @param isSilent heartbeats of the node are overdue */
export function nodePhase(view: View, id: string, isSilent: boolean): NodePhase {
  const node = view.node(id);
  if (node === undefined) return 'unknown';
  if (node.status.state === 'down') return 'down';
  if (isSilent) return 'silent';
  if (node.status.state === 'unknown') return 'unknown';
  if (node.spec.Availability === 'drain') return hasTasks(view, id) ? 'draining' : 'drained';
  return node.restUntil === undefined ? 'ready' : 'resting';
}
