import type { TLSSocket } from 'node:tls';
import { cachedRoots, pemEncode, readCertificate, verifyNodeCertificate } from '../../pki/mod.ts';

type Connection = Pick<TLSSocket, 'getPeerCertificate'>;

/** Returns the node's ID for a certificate of the cluster that is a node's; undefined for programs and strangers. */
export type MemberOf = (connection: Connection) => string | undefined;

/** A connection's certificate is verified again after this, not for each request: an image takes thousands, ms. */
const verifiedMs = 5_000;

export function memberReader(
  files: { certificate(name: 'root' | 'node'): string },
  now: () => number = Date.now,
): MemberOf {
  const roots = cachedRoots(() => files.certificate('root'));
  const verified = new WeakMap<Connection, { nodeId: string; from: number; until: number }>();
  return (connection) => {
    const at = now();
    const known = verified.get(connection);
    if (known !== undefined && known.from <= at && at <= known.until) return known.nodeId;
    // Node's types omit that the certificate is empty without one
    const { raw } = connection.getPeerCertificate() as { readonly raw?: Buffer };
    if (raw === undefined) return undefined;
    const { clusterId = '' } = readCertificate(files.certificate('node'));
    const found = verifyNodeCertificate(pemEncode('CERTIFICATE', raw), roots(), clusterId, at);
    if (!found.ok || found.role === 'client') return undefined;
    const { nodeId, notAfterMs } = found;
    verified.set(connection, { nodeId, from: at, until: Math.min(at + verifiedMs, notAfterMs) });
    return nodeId;
  };
}
