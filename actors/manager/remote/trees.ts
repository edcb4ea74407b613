import { subjects } from '../../../bus/subjects.ts';
import { refusalFrom, type TreeAnswer, treeAnswerFrom } from '../../../bus/tree-bodies.ts';
import { errorText } from '../../../domain/common/errors.ts';
import { limits } from '../../../domain/common/limits.ts';
import { plainFields } from '../../../domain/common/same-data.ts';
import { ask, type Reach } from '../../mailboxes.ts';

/** The actors of one node, or an `error` if they are unknown. */
export interface NodeTree extends TreeAnswer {
  readonly nodeId: string;
  /** The client of the bus that runs them, instead of a node. */
  readonly client?: string;
  readonly error?: string;
  /** How far the node's clock is ahead of this one, ms. */
  readonly clockOffsetMs?: number;
}

const answerLimitMs = 3_000;

/** Returns the actor trees of these nodes, in the order of the nodes. They are queried a few at a time. Never rejects. */
export async function treesOf(
  reach: Reach,
  nodeIds: readonly string[],
  wallNow: () => number,
): Promise<readonly NodeTree[]> {
  const share = Math.floor(limits.treeRowsOfClusterMax / Math.max(1, nodeIds.length));
  const rows = Math.max(1, Math.min(limits.treeRowsMax, share));
  return inTurn(nodeIds, (nodeId) => treeOfNode(reach, nodeId, rows, wallNow));
}

/** Calls `query` for each name, a few at a time, and returns the results in the same order. */
export async function inTurn<Name, T>(names: readonly Name[], ask: (name: Name) => Promise<T>) {
  const answers: T[] = [];
  for (let at = 0; at < names.length; at += limits.treesAskedMax)
    answers.push(...(await Promise.all(names.slice(at, at + limits.treesAskedMax).map(ask))));
  return answers;
}

/** Returns the actor trees of these bus clients. Clients without actors or without a connection are left out. Never rejects. */
export async function treesOfClients(
  { bus }: Pick<Reach, 'bus'>,
  names: readonly string[],
): Promise<readonly NodeTree[]> {
  const trees = await inTurn(names, async (client): Promise<readonly NodeTree[]> => {
    try {
      const body = await bus.request(subjects.askedTree(client), {}, answerLimitMs);
      const answer = treeAnswerFrom(plainFields(body)?.['result']);
      if (answer !== undefined && answer.rows.length > 0)
        return [{ nodeId: '', client, ...answer }];
    } catch {
      // A client that does not respond has no actors to show.
    }
    return [];
  });
  return trees.flat();
}

async function treeOfNode(
  reach: Reach,
  nodeId: string,
  rows: number,
  wallNow: () => number,
): Promise<NodeTree> {
  const unknown = (error: string): NodeTree => ({ nodeId, rows: [], left: 0, error });
  try {
    const body = await ask(reach, `agent/${nodeId}/tree`, 'tree', { rows }, answerLimitMs);
    const answer = treeAnswerFrom(body);
    if (answer === undefined)
      return unknown(refusalFrom(body) ?? 'the node sent an invalid actor tree');
    const kept = answer.rows.slice(0, rows);
    return {
      nodeId,
      rows: kept,
      left: answer.left + answer.rows.length - kept.length,
      ...(answer.at !== undefined && { clockOffsetMs: answer.at - wallNow() }),
    };
  } catch (error) {
    return unknown(`the node is not responding: ${errorText(error)}`);
  }
}
