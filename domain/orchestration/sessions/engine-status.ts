import { Fault } from '../../common/errors.ts';
import { absenceOf, isGivenUp } from '../../model/node-state.ts';
import type { Node, NodeDescription } from '../../model/objects.ts';
import { type Change, patchNode } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';
import { isBarred } from './flood.ts';
import { absentFields, readyAgainFields, descriptionFields, nodeReady } from './node-status.ts';
import { withOutage } from './outages.ts';

/** An agent's report that its Docker Engine does not respond. */
export interface EngineProblem {
  readonly error: string;
  /** How long its containers are assumed to run without it, ms. */
  readonly graceMs: number;
}

/** Handles a hello, which opens a node's session. The node is ready, or down if its engine does not respond. Throws if it is blocked. */
export function nodeHello(
  view: View,
  nodeId: string,
  description: NodeDescription,
  problem: EngineProblem | undefined,
  now: number,
): readonly Change[] {
  const node = view.node(nodeId);
  // A blocked node may have sent this hello before its connection was closed.
  if (node !== undefined && isBarred(node, now))
    throw new Fault('ResourceExhausted', `this node ${node.status.message}`);
  if (node === undefined || problem === undefined) return nodeReady(view, nodeId, description, now);
  const isAlreadyAway = node.engineAwaySince !== undefined;
  const fields = {
    ...descriptionFields(node, description),
    ...(!isAlreadyAway && engineDownFields(node, problem, now)),
  };
  return Object.keys(fields).length === 0 ? [] : [patchNode(nodeId, fields)];
}

/**
 * Handles the state of the engine in a heartbeat. A node without its engine is down: it gets no new tasks, and keeps those that it
 * has for a grace period, because containers can run without their engine. It is ready again as soon as the engine responds. A node
 * that is down for another reason needs a hello.
 */
export function engineStatusChanges(
  view: View,
  nodeId: string,
  problem: EngineProblem | undefined,
  now: number,
): readonly Change[] {
  const node = view.node(nodeId);
  if (node === undefined || !isEngineStatusChange(node, problem)) return [];
  const fields =
    problem === undefined ? readyAgainFields(node, now) : engineDownFields(node, problem, now);
  return [patchNode(nodeId, fields)];
}

/** Reports whether the engine state in a heartbeat differs from the stored one, and so needs a commit. */
export const isEngineStatusChange = (node: Node, problem: EngineProblem | undefined): boolean =>
  problem === undefined
    ? node.engineAwaySince !== undefined
    : node.engineAwaySince === undefined && node.status.state === 'ready';

/**
 * Returns the fields that mark a node as down because its engine does not respond. The grace period counts from when the node went
 * down, and does not revive tasks that are already lost.
 */
function engineDownFields(node: Node, { error, graceMs }: EngineProblem, now: number) {
  const wasDown = node.status.state === 'down';
  const before = absenceOf(node) ?? { since: now, until: now };
  const until = Math.max(before.until, before.since + graceMs);
  // The node keeps its tasks unless it has no grace period, or was down already and all of their grace periods have ended.
  const keepsTasks = wasDown ? !isGivenUp(node) : graceMs > 0;
  return {
    status: { ...node.status, state: 'down', message: error },
    engineAwaySince: node.engineAwaySince ?? now,
    unreachableAt: undefined,
    ...absentFields(
      { ...before, reason: 'engine-away', until },
      keepsTasks ? Math.max(until, node.heldUntil ?? until) : undefined,
    ),
    restUntil: undefined,
    ...(!wasDown && { outages: withOutage(node.outages ?? [], { at: now }) }),
  } as const;
}
