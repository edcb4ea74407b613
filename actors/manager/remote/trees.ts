import { subjects } from '../../../bus/subjects.ts';
import { refusalFrom, type TreeResponse, treeResponseFrom } from '../../../bus/tree-bodies.ts';
import { errorText } from '../../../domain/common/errors.ts';
import { limits } from '../../../domain/common/limits.ts';
import { plainFields } from '../../../domain/common/same-data.ts';
import { ask, type Reach } from '../../mailboxes.ts';

/** The actors of one node, or an `error` if they are unknown. */
export interface NodeTree extends TreeResponse {
  readonly nodeId: string;
  /** The client of the bus that runs them, instead of a node. */
  readonly client?: string;
  readonly error?: string;
  /** How far the node's clock is ahead of this one, ms. */
  readonly clockOffsetMs?: number;
}

const requestTimeoutMs = 3_000;

/** Returns the actor trees of these nodes, in the order of the nodes. They are queried a few at a time. Never rejects. */
export async function treesOf(
  reach: Reach,
  nodeIds: readonly string[],
  wallNow: () => number,
): Promise<readonly NodeTree[]> {
  const share = Math.floor(limits.treeRowsOfClusterMax / Math.max(1, nodeIds.length));
  const rows = Math.max(1, Math.min(limits.treeRowsMax, share));
  return mapInBatches(nodeIds, (nodeId) => treeOfNode(reach, nodeId, rows, wallNow));
}

/** Calls `query` for each name, a few at a time, and returns the results in the same order. */
export async function mapInBatches<Name, T>(
  names: readonly Name[],
  query: (name: Name) => Promise<T>,
) {
  const results: T[] = [];
  for (let at = 0; at < names.length; at += limits.treeQueriesMax)
    results.push(...(await Promise.all(names.slice(at, at + limits.treeQueriesMax).map(query))));
  return results;
}

/** Returns the actor trees of these bus clients. Clients without actors or without a connection are left out. Never rejects. */
export async function treesOfClients(
  { bus }: Pick<Reach, 'bus'>,
  names: readonly string[],
): Promise<readonly NodeTree[]> {
  const trees = await mapInBatches(names, async (client): Promise<readonly NodeTree[]> => {
    try {
      const body = await bus.request(subjects.actorTreeRequest(client), {}, requestTimeoutMs);
      const response = treeResponseFrom(plainFields(body)?.['result']);
      if (response !== undefined && response.rows.length > 0)
        return [{ nodeId: '', client, ...response }];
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
    const body = await ask(reach, `agent/${nodeId}/tree`, 'tree', { rows }, requestTimeoutMs);
    const response = treeResponseFrom(body);
    if (response === undefined)
      return unknown(refusalFrom(body) ?? 'the node sent an invalid actor tree');
    const shown = response.rows.slice(0, rows);
    return {
      nodeId,
      rows: shown,
      left: response.left + response.rows.length - shown.length,
      ...(response.at !== undefined && { clockOffsetMs: response.at - wallNow() }),
    };
  } catch (error) {
    return unknown(`the node is not responding: ${errorText(error)}`);
  }
}
