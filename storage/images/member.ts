import type { OnReadOpts } from 'node:net';
import { connect, type TLSSocket } from 'node:tls';
import type { BusTls } from '../../bus/nats/dialer.ts';
import { cachedRoots, pemEncode, readCertificate, verifyNodeCertificate } from '../../pki/mod.ts';

interface Connection {
  getPeerCertificate(): { readonly raw?: Buffer };
}

/** Returns the node ID in a connection's certificate, or undefined if the peer is a bus client or does not belong to the cluster. */
export type MemberOf = (connection: Connection) => string | undefined;

/** How long a connection's verification is cached, because one image takes thousands of requests. */
const verifiedMs = 5_000;

/** Returns a function that identifies the node at the other end of a TLS connection. */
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
    const { raw } = connection.getPeerCertificate();
    if (raw === undefined) return undefined;
    const { clusterId = '' } = readCertificate(files.certificate('node'));
    const found = verifyNodeCertificate(pemEncode('CERTIFICATE', raw), roots(), clusterId, at);
    if (!found.ok || found.role === 'client') return undefined;
    const { nodeId, notAfterMs } = found;
    verified.set(connection, { nodeId, from: at, until: Math.min(at + verifiedMs, notAfterMs) });
    return nodeId;
  };
}

/** Connects to another node's image port. The handshake compares the node's ID in place of its address, so no other node gets data. */
export function dialPeer(
  { addr, port, nodeId }: { readonly addr: string; readonly port: number; readonly nodeId: string },
  tls: BusTls,
  memberOf: MemberOf,
  onread?: OnReadOpts,
): TLSSocket {
  const checkServerIdentity = (_: string, certificate: { raw: Buffer }): Error | undefined => {
    try {
      if (memberOf({ getPeerCertificate: () => certificate }) === nodeId) return undefined;
      return new Error('another node responds at its address');
    } catch (error) {
      // thrown from here, it would end the daemon
      return error as Error;
    }
  };
  const options = {
    ...tls,
    host: addr.replaceAll(/[[\]]/g, ''),
    port,
    onread,
    checkServerIdentity,
  };
  return connect(options).setNoDelay();
}
