import type { Cluster } from '../../model/objects.ts';
import type { ExternalCa } from '../../model/spec.ts';
import type { CaTools } from './ports.ts';

/** Root certificate and key for pki's `Authority`; the key is a secret. */
export interface SigningRoot {
  readonly clusterId: string;
  /** The one certificate that issues; a bundle is refused, as in Swarm. */
  readonly rootCertPem: string;
  readonly rootKeyPem: string;
  /** While a root rotation runs: the root cross-signed by the old one, sent along with every certificate. */
  readonly intermediatePem?: string;
}

export type Signing =
  | { readonly by: 'key'; readonly material: SigningRoot }
  | {
      readonly by: 'external';
      readonly clusterId: string;
      readonly rootCertPem: string;
      /** Tried in this order; empty if the spec has lost its external CAs, and then nothing can be issued. */
      readonly urls: readonly string[];
      /** The trusted roots for the external CA's own certificate. */
      readonly trustedRootsPem: string;
      /** Sent with every certificate; '' unless a rotation runs. */
      readonly intermediatePem: string;
    };

/** Returns the root that issues certificates. During a rotation, that is the new one. */
export const wantedRootPem = (cluster: Cluster): string =>
  cluster.rootRotation?.certPem ?? cluster.rootCa.certPem;

/** Returns the roots that all nodes trust, the present one first. During a rotation they include the new one. */
export function trustedRootsPem(cluster: Cluster): string {
  const { rootCa, rootRotation, formerRoots = [] } = cluster;
  const all = [rootCa.certPem, rootRotation?.certPem ?? '', ...formerRoots.map((r) => r.certPem)];
  return [...new Set(all)].join('');
}

/** Returns the root and key with which managers sign certificates, or undefined if only external CAs have the key. */
export function authorityOf(cluster: Cluster): SigningRoot | undefined {
  const { id, rootCa, rootRotation } = cluster;
  const { certPem, keyPem } = rootRotation ?? rootCa;
  if (keyPem === '') return undefined;
  return {
    clusterId: id,
    rootCertPem: certPem,
    rootKeyPem: keyPem,
    ...(rootRotation !== undefined && { intermediatePem: rootRotation.crossSignedPem }),
  };
}

const defaultLifeMs = 90 * 24 * 3_600_000;

/** Returns the lifetime of new certificates. An update without the field sets it to 0, which means the default. */
export const certificateLifeMs = ({ spec }: Pick<Cluster, 'spec'>): number =>
  spec.CAConfig.NodeCertExpiry / 1e6 || defaultLifeMs;

/** Returns the URLs of the external CAs that have the key of `rootPem`. A CA without `CACert` belongs to the present root. */
export const externalUrls = (
  cas: readonly ExternalCa[],
  rootPem: string,
  presentRootPem: string,
  normalize: CaTools['normalize'],
): readonly string[] => {
  if (cas.length === 0) return [];
  const wanted = normalize(rootPem);
  return cas
    .filter(({ CACert }) => normalize(CACert || presentRootPem) === wanted)
    .map(({ URL }) => URL);
};

/** Returns how certificates are signed. External CAs have priority even if the cluster has the key itself, as in Swarm. */
export function signingOf(cluster: Cluster, normalize: CaTools['normalize']): Signing {
  const rootCertPem = wantedRootPem(cluster);
  const cas = cluster.spec.CAConfig.ExternalCAs ?? [];
  const urls = externalUrls(cas, rootCertPem, cluster.rootCa.certPem, normalize);
  const material = authorityOf(cluster);
  if (urls.length === 0 && material !== undefined) return { by: 'key', material };
  return {
    by: 'external',
    clusterId: cluster.id,
    rootCertPem,
    urls,
    trustedRootsPem: trustedRootsPem(cluster),
    intermediatePem: cluster.rootRotation?.crossSignedPem ?? '',
  };
}
