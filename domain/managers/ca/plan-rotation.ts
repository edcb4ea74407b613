import { hasClients } from '../../orchestration/sessions/client-identity.ts';
import { compareText } from '../../common/ids.ts';
import { limits } from '../../common/limits.ts';
import type { Cluster, Node } from '../../model/objects.ts';
import type { NodeRole } from '../../model/spec.ts';
import type { Plan } from '../../orchestration/planners/plan.ts';
import type { Change } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';
import type { CaTools, IssuerId } from './ports.ts';
import { wantedRootPem } from './signing.ts';

export interface RotationContext {
  readonly now: number;
  readonly newJoinToken: (role: NodeRole, rootPem: string) => string;
  readonly ca: Pick<CaTools, 'issuerOf'>;
}

export interface RotationPlan extends Plan {
  /** Nodes that should renew their certificate now. A node may be listed again. */
  readonly renew: readonly string[];
}

/** Reports whether the node's reported certificate was issued by this root. */
export function hasIssuer(node: Node, { subject, publicKey }: IssuerId): boolean {
  const tls = node.description?.tls;
  return tls !== undefined && tls.issuerSubject === subject && tls.issuerPublicKey === publicKey;
}

/**
 * Plans the certificate renewals of a root rotation, and its end. As in Swarm, it ends when every node has a certificate of
 * the new root, even nodes that are down: otherwise they could not connect again. Then the new root is the only one, and
 * the join tokens, which contain its digest, are replaced. Client programs renew their certificates by themselves within
 * `clientRenewalMs`. Called when the cluster or a node's certificate changed, after a change of leader, and at `wakeAt`.
 */
export function planRotation(view: View, ctx: RotationContext): RotationPlan {
  const cluster = view.cluster();
  if (cluster === undefined) return { changes: [], renew: [] };
  // `formerRoots` are the roots of cancelled rotations. A node with a certificate from such a root must renew too, to get a certificate
  // from the present root.
  const { rootRotation, formerRoots } = cluster;
  if (rootRotation === undefined && formerRoots === undefined) return { changes: [], renew: [] };
  const wanted = ctx.ca.issuerOf(wantedRootPem(cluster));
  const unrenewed = [...view.list('node')].filter((node) => needsRenewal(cluster, node, wanted));
  if (unrenewed.length > 0) return nextBatch(unrenewed, ctx.now);
  const endsAt = (rootRotation?.startedAt ?? 0) + limits.clientRenewalMs;
  if (hasClients(view) && ctx.now < endsAt)
    return {
      changes: [],
      renew: [],
      wakeAt: endsAt,
      reasons: [{ kind: 'clients-renewing' }],
    };
  return {
    ...(rootRotation === undefined ? dropFormerRoots(cluster, ctx) : finishRotation(cluster, ctx)),
    renew: [],
  };
}

/**
 * Reports whether the node still needs a certificate of the wanted root.
 * After a cancelled rotation, nodes that have never reported a certificate do not count.
 */
const needsRenewal = (cluster: Cluster, node: Node, wanted: IssuerId): boolean =>
  !hasIssuer(node, wanted) &&
  (cluster.rootRotation !== undefined || node.description?.tls !== undefined);

/** Selects the nodes that renew in this round. Each round takes the next batch, so nodes that fail to renew do not block the others. */
function nextBatch(unrenewed: readonly Node[], now: number): RotationPlan {
  const { rotationBatchNodesMax: size, rotationRoundMs } = limits;
  const ids = unrenewed
    .filter(({ status }) => status.state === 'ready')
    .map(({ id }) => id)
    .sort(compareText);
  const round = Math.floor(now / rotationRoundMs);
  const batches = Math.ceil(ids.length / size);
  const first = batches === 0 ? 0 : (round % batches) * size;
  return {
    changes: [],
    renew: ids.slice(first, first + size),
    wakeAt: (round + 1) * rotationRoundMs,
    reasons: [{ kind: 'nodes-renewing', count: unrenewed.length }],
  };
}

/** Completes a rotation: the new root replaces the old one, and the swarm gets new join tokens. */
function finishRotation({ id, rootRotation }: Cluster, ctx: RotationContext): Plan {
  if (rootRotation === undefined) return { changes: [] };
  const { certPem, keyPem } = rootRotation;
  const tokens = {
    worker: ctx.newJoinToken('worker', certPem),
    manager: ctx.newJoinToken('manager', certPem),
  };
  const fields = { rootCa: { certPem, keyPem, tokens }, rootRotation: undefined };
  return { changes: [{ op: 'patch', kind: 'cluster', id, fields }] };
}

/** Removes the roots of cancelled rotations after a while: a node may have got a certificate just before. */
function dropFormerRoots({ id, formerRoots = [] }: Cluster, { now }: RotationContext): Plan {
  const endsAt = Math.max(...formerRoots.map((r) => r.retiredAt)) + limits.formerRootRetentionMs;
  if (now < endsAt) return { changes: [], wakeAt: endsAt };
  const change: Change = { op: 'patch', kind: 'cluster', id, fields: { formerRoots: undefined } };
  return { changes: [change] };
}
