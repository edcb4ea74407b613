import { type CaState, caAfter } from '../../managers/ca/rotation.ts';
import type { Cluster } from '../../model/objects.ts';
import { type CaRequest, clusterSpecForUpdate, refuseCaRequest } from '../../spec/cluster.ts';
import { checkLabelNames } from '../../spec/labels/known.ts';
import type { FieldsOf } from '../../common/read-fields.ts';
import { type Command, type CommandContext, command, field } from './command.ts';
import { checkSpecVersion, existing } from './faults.ts';

const updateFields = {
  spec: field.raw,
  rotateManagerUnlockKey: field.flag,
  version: field.whole,
  rotateWorkerToken: field.flag,
  rotateManagerToken: field.flag,
} as const;
type Body = FieldsOf<typeof updateFields>;

/** Rotates the requested join tokens. They contain the digest of the root that new nodes see: the old one until a rotation has ended. */
function withTokens(cluster: Cluster, body: Body, ctx: CommandContext): Cluster {
  const worker = body.rotateWorkerToken;
  const manager = body.rotateManagerToken;
  if (!worker && !manager) return cluster;
  const { certPem, tokens } = cluster.rootCa;
  const rootCa = {
    ...cluster.rootCa,
    tokens: {
      worker: worker ? ctx.newJoinToken('worker', certPem) : tokens.worker,
      manager: manager ? ctx.newJoinToken('manager', certPem) : tokens.manager,
    },
  };
  return { ...cluster, rootCa };
}

/**
 * Returns the unlock key after an update, or undefined if autolock is off.
 * A new key is created each time autolock is switched on, as in swarmkit's UpdateCluster.
 */
function unlockKeyAfter(
  { unlockKey }: Cluster,
  isLocking: boolean,
  rotate: boolean,
  ctx: CommandContext,
): string | undefined {
  if (!isLocking) return undefined;
  return unlockKey === undefined || rotate ? ctx.newUnlockKey() : unlockKey;
}

/**
 * Returns the CA fields that the update changes. Removed ones are undefined.
 * @param withNewTokens The cluster after the rotation of its join tokens, which are stored in `rootCa`.
 */
function caFields(
  cluster: Cluster,
  withNewTokens: Cluster,
  request: CaRequest,
  ctx: CommandContext,
): { readonly [F in keyof CaState]?: CaState[F] | undefined } {
  if (ctx.ca === undefined) refuseCaRequest(request, cluster.spec.CAConfig.ForceRotate ?? 0);
  const next: CaState =
    ctx.ca === undefined
      ? withNewTokens
      : caAfter(withNewTokens, request, { now: ctx.now, ca: ctx.ca });
  return {
    ...(next.rootCa !== cluster.rootCa && { rootCa: next.rootCa }),
    ...(next.rootRotation !== cluster.rootRotation && { rootRotation: next.rootRotation }),
    ...(next.formerRoots !== cluster.formerRoots && { formerRoots: next.formerRoots }),
  };
}

/**
 * Replaces the cluster's spec. Its CA settings may begin, replace or cancel a root rotation.
 * Without autolock, rotating the unlock key has no effect, as in Swarm.
 */
export const clusterUpdate: Command = command('cluster.update', updateFields, (view, ctx, body) => {
  const cluster = existing('cluster', 'default', view.cluster());
  const { spec, ca } = clusterSpecForUpdate(body.spec);
  checkLabelNames('cluster', spec.Labels, cluster.spec.Labels);
  const rotate = body.rotateManagerUnlockKey;
  const unlockKey = unlockKeyAfter(cluster, spec.EncryptionConfig.AutoLockManagers, rotate, ctx);
  const fields = {
    spec,
    ...(unlockKey !== cluster.unlockKey && { unlockKey }),
    ...caFields(cluster, withTokens(cluster, body, ctx), ca, ctx),
  };
  checkSpecVersion(cluster, body.version);
  return {
    changes: [{ op: 'patch', kind: 'cluster', id: cluster.id, fields }],
    result: {},
  };
});
