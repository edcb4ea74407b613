/** Decides how a cluster update starts or cancels a root CA rotation, with swarmkit's rules and error texts (swarm-compat §4.9). */
import { Fault } from '../../common/errors.ts';
import { limits } from '../../common/limits.ts';
import type { Cluster, FormerRoot, RootRotation } from '../../model/objects.ts';
import type { CaRequest } from '../../spec/cluster.ts';
import { compact } from '../../common/compact.ts';
import { invalid } from '../../spec/faults.ts';
import type { CaTools, RootMaterial } from './ports.ts';
import { externalUrls } from './signing.ts';

const yearMs = 365 * 24 * 3_600_000;

export type CaState = Pick<Cluster, 'rootCa' | 'rootRotation' | 'formerRoots'>;

export interface CaContext {
  readonly now: number;
  readonly ca: CaTools;
}

/** The inputs of one decision: the cluster, the request, and the present and desired root certificates in canonical form. */
interface RotationInput {
  readonly cluster: Cluster;
  readonly request: CaRequest;
  readonly ctx: CaContext;
  readonly present: string;
  readonly desired: string;
}

/**
 * Returns the cluster's root CA fields after `request`, or throws Swarm's errors. The request's certificate decides:
 * - The present root's certificate cancels a running rotation.
 * - The certificate of a running rotation lets that rotation continue.
 * - Any other certificate begins a rotation, which replaces a running rotation.
 * - Without a certificate, a changed `ForceRotate` begins a rotation to a generated root. Otherwise nothing changes.
 */
export function caAfter(cluster: Cluster, request: CaRequest, ctx: CaContext): CaState {
  const desired = ctx.ca.normalize(request.signingCert);
  if (request.signingKey !== '' && desired === '')
    throw invalid('if a signing CA key is provided, the signing CA cert must also be provided');
  // Swarm ignores an unreadable certificate; here the caller gets an error.
  if (desired === '' && request.signingCert.trim() !== '')
    throw invalid('could not parse the desired CA certificate');
  const present = ctx.ca.normalize(cluster.rootCa.certPem);
  const input: RotationInput = { cluster, request, ctx, present, desired };
  // An empty key means that only external CAs have the present root's key. The request must supply it, or one of them must respond.
  if (cluster.rootCa.keyPem === '') {
    if (desired === present && request.signingKey !== '') return withRestoredKey(input);
    requireExternalCa(input, present, 'current');
  }
  return desired === '' ? afterNoCertificate(input) : afterCertificate(input);
}

const stateOf = ({ rootCa, rootRotation, formerRoots }: Cluster): CaState =>
  compact({ rootCa, rootRotation, formerRoots });

const urlsFor = ({ request, present, ctx }: RotationInput, rootPem: string): readonly string[] =>
  externalUrls(request.externalCas, rootPem, present, ctx.ca.normalize);

function requireExternalCa(input: RotationInput, rootPem: string, which: string): void {
  const urls = urlsFor(input, rootPem);
  if (urls.length === 0 || !input.ctx.ca.externalResponds(rootPem, urls))
    throw invalid(
      `there must be at least one valid, reachable external CA corresponding to the ${which} CA certificate`,
    );
}

/** Adds the key of a root that only external CAs had. Certificates stay valid. */
function withRestoredKey(input: RotationInput): CaState {
  const read = input.ctx.ca.readRoot(input.desired, input.request.signingKey);
  if (!read.ok) throw new Fault('Unknown', read.text);
  return keepPresentRoot(input, read.keyPem);
}

/** Handles a request without a root certificate. `docker swarm ca --rotate` changes `ForceRotate` to request a generated root. */
function afterNoCertificate(input: RotationInput): CaState {
  const { cluster, request, ctx } = input;
  if (request.forceRotate !== (cluster.spec.CAConfig.ForceRotate ?? 0))
    return beginRotation(input, ctx.ca.newRoot());
  const { rootRotation } = cluster;
  if (rootRotation !== undefined && rootRotation.keyPem === '')
    requireExternalCa(input, ctx.ca.normalize(rootRotation.certPem), 'next');
  return stateOf(cluster);
}

/** Handles a request with a root certificate (`docker swarm ca --rotate --ca-cert`). Without a key, an external CA must have it. */
function afterCertificate(input: RotationInput): CaState {
  const { cluster, request, ctx, desired, present } = input;
  const read = ctx.ca.readRoot(desired, request.signingKey);
  if (!read.ok) throw invalid(read.text);
  if (read.certificates !== 1)
    throw invalid('the desired CA certificate cannot contain multiple certificates');
  if (read.notAfter < ctx.now + yearMs) throw invalid('CA certificate expires too soon');
  if (read.keyPem === '') requireExternalCa(input, desired, 'desired');
  if (desired === present) return keepPresentRoot(input, read.keyPem);
  // Chains with two certificates of one key do not verify. Swarm compares the keys' texts; other texts may be the same key.
  if (read.issuer.publicKey === ctx.ca.issuerOf(present).publicKey)
    throw invalid('Cannot update to a cert with an identical key');
  const { rootRotation } = cluster;
  // A rotation to this root is already running. It continues, with the key of this request.
  if (rootRotation !== undefined && ctx.ca.normalize(rootRotation.certPem) === desired)
    return { ...stateOf(cluster), rootRotation: { ...rootRotation, keyPem: read.keyPem } };
  return beginRotation(input, { certPem: desired, keyPem: read.keyPem });
}

/** Keeps the present root with this key, and cancels a running rotation. */
function keepPresentRoot({ cluster, ctx }: RotationInput, keyPem: string): CaState {
  const formerRoots = formerRootsOf(cluster, ctx, cluster.rootCa.certPem);
  return compact({ rootCa: { ...cluster.rootCa, keyPem }, formerRoots });
}

function beginRotation(input: RotationInput, root: RootMaterial): CaState {
  const { cluster, ctx } = input;
  const rootRotation: RootRotation = {
    ...root,
    crossSignedPem: crossSigned(input, root),
    startedAt: ctx.now,
  };
  const formerRoots = formerRootsOf(cluster, ctx, root.certPem);
  return compact({ rootCa: cluster.rootCa, rootRotation, formerRoots });
}

/** Cross-signs the new root with the present root, which all nodes trust. The root of a running rotation is never used for this. */
function crossSigned(input: RotationInput, root: RootMaterial): string {
  const { cluster, ctx, present } = input;
  const { rootCa } = cluster;
  let pem: string | undefined;
  if (rootCa.keyPem !== '') pem = ctx.ca.crossSign(rootCa, root.certPem);
  else if (root.keyPem === '')
    throw invalid('rotating from one external CA to a different external CA is not supported');
  else pem = ctx.ca.externalCrossSign(present, urlsFor(input, present), root);
  if (pem === undefined)
    throw new Fault('Internal', 'unable to generate a cross-signed certificate for root rotation');
  return pem;
}

/** Returns the roots of cancelled rotations. It adds the root of the running rotation, and leaves out the root that is `wanted` again. */
function formerRootsOf(
  cluster: Cluster,
  { now }: CaContext,
  wanted: string,
): readonly FormerRoot[] | undefined {
  const { rootRotation, formerRoots = [] } = cluster;
  const ended = rootRotation === undefined ? [] : [rootRotation.certPem];
  const retained = formerRoots.filter(
    ({ certPem }) => certPem !== wanted && !ended.includes(certPem),
  );
  const all = [
    ...retained,
    ...ended
      .filter((certPem) => certPem !== wanted)
      .map((certPem) => ({ certPem, retiredAt: now })),
  ];
  if (all.length > limits.formerRootsMax)
    throw new Fault(
      'FailedPrecondition',
      `${formerRoots.length} root rotations were cancelled, and nodes may still have their certificates; wait until every node has renewed its certificate`,
    );
  return all.length === 0 ? undefined : all;
}
