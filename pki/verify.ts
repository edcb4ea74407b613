import type { KeyObject } from 'node:crypto';
import { type Certificate, readCertificate, readCertificates } from './certificate-reader.ts';
import { orElse } from './errors.ts';
import { isIdentityName, type Role } from './identity.ts';

/** Why a certificate is refused. For logs and tests; the sender only receives "refused". */
type Refusal =
  | 'malformed'
  | 'unknown-role'
  | 'bad-name'
  | 'wrong-cluster'
  | 'not-yet-valid'
  | 'expired'
  | 'is-a-ca'
  | 'not-for-clients'
  | 'unknown-issuer'
  | 'issuer-not-a-ca'
  | 'issuer-out-of-date'
  | 'bad-signature';

/** The identity in an accepted certificate, or why the certificate was refused. */
export type Verification =
  | {
      readonly ok: true;
      readonly nodeId: string;
      readonly role: Role;
      readonly notAfterMs: number;
      readonly certificate: Certificate;
    }
  | { readonly ok: false; readonly reason: Refusal };

/** Roots read once, for many verifications. During a root rotation it holds the old and the new one. */
export interface TrustedRoots {
  readonly roots: readonly { readonly certificate: Certificate; readonly key: KeyObject }[];
}

/** The OID of the extended key usage "TLS client authentication". */
const clientAuth = '1.3.6.1.5.5.7.3.2';

/** Reads a bundle of roots. Throws `bad-pem` or `bad-certificate`: the bundle is our own. */
export function trustRoots(rootsPem: string): TrustedRoots {
  return {
    roots: readCertificates(rootsPem).map((certificate) => ({
      certificate,
      key: certificate.x509.publicKey,
    })),
  };
}

/** Returns a getter for the trusted roots that parses them again only when their text changes. */
export function cachedRoots(pem: () => string): () => TrustedRoots {
  let text = pem();
  let roots = trustRoots(text);
  return () => {
    const currentText = pem();
    if (currentText !== text) {
      text = currentText;
      roots = trustRoots(currentText);
    }
    return roots;
  };
}

/**
 * Decides whether a certificate (the first of `pem`) is one of this cluster's at `nowMs`, and whose.
 * It must be signed directly by one of the roots, which must be a CA and in date; a certificate made
 * under a cross-signed root is verified with the new root itself in the set. Never throws for what
 * is in `pem`; throws like `trustRoots` if `roots` is text and unreadable. For the callout pass
 * `trustRoots(…)`, so the roots are not read again on each connection.
 */
export function verifyNodeCertificate(
  pem: string,
  roots: string | TrustedRoots,
  clusterId: string,
  nowMs: number,
): Verification {
  const trusted = typeof roots === 'string' ? trustRoots(roots) : roots;
  const certificate = orElse(undefined, () => readCertificate(pem));
  if (certificate === undefined) return { ok: false, reason: 'malformed' };
  const { nodeId, role, notAfterMs } = certificate;
  const reason =
    fieldRefusal(certificate, clusterId, nowMs) ?? issuerRefusal(certificate, trusted, nowMs);
  if (reason !== undefined) return { ok: false, reason };
  if (role === undefined) return { ok: false, reason: 'unknown-role' };
  if (nodeId === undefined || !isIdentityName(nodeId)) return { ok: false, reason: 'bad-name' };
  return { ok: true, nodeId, role, notAfterMs, certificate };
}

/** Checks the certificate's own fields; cheap, and before the signature. */
function fieldRefusal(
  certificate: Certificate,
  clusterId: string,
  nowMs: number,
): Refusal | undefined {
  if (certificate.clusterId !== clusterId) return 'wrong-cluster';
  if (nowMs < certificate.notBeforeMs) return 'not-yet-valid';
  if (nowMs > certificate.notAfterMs) return 'expired';
  if (certificate.isCa) return 'is-a-ca';
  // Node's `keyUsage` lists the extended key usages. Despite its type, it is undefined if the certificate lacks that extension.
  const usages = certificate.x509.keyUsage as readonly string[] | undefined;
  if (usages?.includes(clientAuth) !== true) return 'not-for-clients';
  return undefined;
}

/** Returns undefined if a trusted root has signed the certificate, and otherwise why the closest candidate was rejected. */
function issuerRefusal(
  certificate: Certificate,
  trusted: TrustedRoots,
  nowMs: number,
): Refusal | undefined {
  let reason: Refusal = 'unknown-issuer';
  for (const { certificate: root, key } of trusted.roots) {
    // Roots of the same name (every generated root is `CN=swarm-ca`) differ in key ID or signature.
    if (!certificate.issuerDer.equals(root.subjectDer)) continue;
    if (!root.isCa) reason = 'issuer-not-a-ca';
    else if (!certificate.x509.checkIssued(root.x509)) continue;
    else if (nowMs < root.notBeforeMs || nowMs > root.notAfterMs) reason = 'issuer-out-of-date';
    else if (!certificate.x509.verify(key)) reason = 'bad-signature';
    else return undefined;
  }
  return reason;
}
