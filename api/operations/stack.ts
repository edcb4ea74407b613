import { mapInBatches } from '../../actors/manager/remote/trees.ts';
import { compact } from '../../domain/common/compact.ts';
import {
  type RemovalResult,
  requireRemovableStack,
  StackRemoval,
} from '../../domain/interface/commands/stack.ts';
import type { RequestOf, ResponseOf } from '../../domain/interface/operations/mod.ts';
import { imagesOfPresentStacks } from '../../domain/orchestration/images/in-use.ts';
import { isVolumeName } from '../../domain/spec/labels/volume.ts';
import { hostOfNode } from '../../domain/store/lookups.ts';
import type { View } from '../../domain/store/view.ts';
import { type CopyReport, StackVolumes } from '../../domain/volumes/removal/stack-volumes.ts';
import { cleanupObstacle, nodeObstacle } from '../../domain/volumes/removal/cleanup.ts';
import { withoutIdempotencyKey } from '../call.ts';
import type { LocalSwarm } from '../ports.ts';
import type { Handlers } from './handler.ts';

type CopyIdentity = NonNullable<RequestOf<'stack.cleanup'>['copies']>[number];
type CopyState = ResponseOf<'stack.cleanup'>['Copies'][number];

/** The items that the nodes have reported, and the IDs of the nodes that have not. */
interface Search<Item> {
  readonly found: readonly Item[];
  readonly silent: readonly string[];
}

const noSearch: Search<never> = { found: [], silent: [] };

/** Queries each node that has ever had a session. Never rejects. */
async function searchNodes<Item>(
  view: View,
  query: (nodeId: string) => Promise<readonly Item[]>,
): Promise<Search<Item>> {
  const nodeIds = [...view.list('node')].filter((node) => node.description).map(({ id }) => id);
  const replies = await mapInBatches(nodeIds, async (id) =>
    nodeObstacle(view, id) ? undefined : query(id).catch(() => undefined),
  );
  return {
    found: replies.flatMap((items) => items ?? []),
    silent: nodeIds.filter((_, i) => replies[i] === undefined),
  };
}

const nodeView = (view: View, NodeID: string): Record<'NodeID' | 'Hostname', string> => ({
  NodeID,
  Hostname: hostOfNode(view, NodeID),
});

function searchVolumes(swarm: LocalSwarm, view: View, stack: string): Promise<Search<CopyReport>> {
  const volumes = new StackVolumes(view, stack);
  return searchNodes(view, async (nodeId) => {
    const node = swarm.stackNode(nodeId);
    return node.inspect(volumes.namesOn(nodeId, await node.creators()));
  });
}

/** Lists the stack's builds that nothing needs in the state `after` its removal. */
function searchBuilds(
  swarm: LocalSwarm,
  after: View,
  stack: string,
): Promise<Search<ResponseOf<'stack.remove'>['Builds'][number]>> {
  const request = { buildsOf: stack, keep: imagesOfPresentStacks(after) };
  return searchNodes(after, async (nodeId) => {
    const { names } = await swarm.stackNode(nodeId).builds(request);
    return names.map((Name) => ({ ...nodeView(after, nodeId), Name }));
  });
}

/** Returns what a node's report shows about a copy that no cleanup lists. */
function stateOf({ dataId }: CopyIdentity, report: CopyReport | undefined): CopyState {
  if (report?.size === 'missing') return 'deleted';
  if (report?.dataId === undefined) return 'unknown';
  return report.dataId === dataId ? 'kept' : 'deleted';
}

/** The operations that remove a stack, and report the nodes' progress in deleting its data. */
export const stackHandlers: Handlers = {
  async 'stack.remove'({ swarm, wallNow }, request, caller) {
    const { id, volumes, copies, dryRun } = request;
    const view = await swarm.read();
    requireRemovableStack(view, request);
    const { found: reports, silent } = volumes ? await searchVolumes(swarm, view, id) : noSearch;
    const unsearched = (nodeIds: readonly string[]) =>
      [...new Set(nodeIds)].map((nodeId) => nodeView(view, nodeId));
    if (!dryRun) {
      // The reports differ between attempts, so they cannot share an idempotency key. Repeating a removal is harmless.
      const body = { id, volumes, copies, reports, ...withoutIdempotencyKey(caller) };
      const result = (await swarm.command('stack.remove', body)) as RemovalResult;
      return { ...result, Builds: [], Unsearched: unsearched(silent) };
    }
    const ctx = { now: wallNow(), newId: () => '' };
    const { draft, result } = new StackRemoval(view, ctx, request, reports);
    const builds = volumes ? await searchBuilds(swarm, draft.view, id) : noSearch;
    return {
      ...result,
      Builds: builds.found,
      Unsearched: unsearched([...silent, ...builds.silent]),
    };
  },

  async 'stack.cleanup'({ swarm }, { id, copies = [] }) {
    const view = await swarm.read();
    const cleanups = [...view.list('cleanup')].filter(({ stack }) => stack === id);
    const Pending = cleanups.map((cleanup) =>
      compact({
        ...nodeView(view, cleanup.nodeId),
        State: cleanupObstacle(view, cleanup) ?? ('deleting' as const),
        Error: cleanup.error,
      }),
    );
    const isPending = ({ node, name }: CopyIdentity): boolean =>
      cleanups.some((one) => one.nodeId === node && one.copies.some((copy) => copy.name === name));
    // A pending copy is not inspected, because that would give a half-deleted volume a new data ID.
    const settled = copies.filter((copy) => !isPending(copy) && isVolumeName(copy.name));
    const byNode = Map.groupBy(settled, ({ node }) => node);
    const { found } = await searchNodes(view, (nodeId) =>
      swarm.stackNode(nodeId).inspect((byNode.get(nodeId) ?? []).map(({ name }) => name)),
    );
    const reports = new Map(found.map((one) => [`${one.nodeId}/${one.name}`, one]));
    const Copies = copies.map((copy) =>
      isPending(copy) ? 'pending' : stateOf(copy, reports.get(`${copy.node}/${copy.name}`)),
    );
    return { Pending, Copies };
  },
};
