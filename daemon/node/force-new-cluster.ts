import { Replica } from '../../actors/manager/replica/replica.ts';
import type { NodeIdentity } from '../../actors/node/identity.ts';
import { daemonFault } from '../../domain/common/errors.ts';
import type { ManagerReport } from '../../domain/model/objects.ts';
import { clusterSpecForInit } from '../../domain/spec/cluster.ts';
import type { Change } from '../../domain/store/changes.ts';
import type { View } from '../../domain/store/view.ts';
import { beginGeneration, journalOf, archivedStateNames } from './generation.ts';
import type { NodeFiles } from './node-files.ts';
import { startsIn } from './start-files.ts';

/* Implements `swarm init --force-new-cluster`. A generation is one state log; this command starts a new one. */

/** How far the new log skips ahead, because the other managers may have reached generations and records that this one does not know. */
const gap = { generations: 1_000, records: 1_000_000 } as const;

/**
 * Starts a new state log for `--force-new-cluster`, with this node as the only manager, from the state in its journal. Returns the
 * node's new identity. Throws a Fault if it has no state.
 */
export async function forceGeneration(
  files: NodeFiles,
  identity: NodeIdentity,
): Promise<NodeIdentity> {
  const replica = await knownState(files, identity);
  if (replica === undefined)
    throw daemonFault(
      'FailedPrecondition',
      'this manager has no copy of the state of its swarm yet; force a new cluster on another one',
    );
  const known = replica.snapshot();
  const checkpoint = { ...known, seq: known.seq + gap.records };
  const generation = identity.generation + gap.generations;
  await beginGeneration(files, generation, checkpoint);
  // A hold keeps a manager's server from starting, for example after its disk was rolled back. The forced cluster lifts it.
  await startsIn(files).setHold(undefined);
  const { joining: _, ...rest } = identity;
  // `alone` runs nats-server unclustered. `founding` makes the manager create the new log, which continues after that record.
  return { ...rest, generation, form: 'alone', founding: { after: checkpoint.seq } };
}

/** Returns the newest state that lists this node as a manager: the current journal's, or else an archived one's. Undefined if none does. */
async function knownState(files: NodeFiles, identity: NodeIdentity): Promise<Replica | undefined> {
  const { generation, nodeId } = identity;
  const archivedStates = archivedStateNames(files).toReversed();
  // `undefined` selects the current journal. The name of an archived one begins with its generation.
  for (const dir of [undefined, ...archivedStates]) {
    if (dir !== undefined && !dir.startsWith(`${generation}-`)) continue;
    const journal = journalOf(files, generation, dir);
    const replica = await Replica.open(journal);
    await journal.close();
    if (replica.store.node(nodeId)?.role === 'manager') return replica;
  }
  return undefined;
}

/** Returns the changes that apply the options of `swarm init --force-new-cluster` to the cluster and to this node. */
export function forcedChanges(
  view: View,
  nodeId: string,
  place: ManagerReport,
  given: unknown,
): readonly Change[] {
  const cluster = view.cluster();
  const status = view.node(nodeId)?.status;
  if (cluster === undefined || status === undefined) return [];
  const spec = clusterSpecForInit(given, cluster.spec);
  const addr = place.addr.slice(0, place.addr.lastIndexOf(':')).replaceAll(/[[\]]/g, '');
  return [
    {
      op: 'patch',
      kind: 'cluster',
      id: cluster.id,
      // this command does not change whether managers are locked
      fields: { spec: { ...spec, EncryptionConfig: cluster.spec.EncryptionConfig } },
    },
    {
      op: 'patch',
      kind: 'node',
      id: nodeId,
      fields: {
        status: { ...status, addr },
        manager: { ...place, reachability: 'reachable' },
      },
    },
  ];
}
