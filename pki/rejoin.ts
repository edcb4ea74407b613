/**
 * Lets a node keep its ID when it rejoins with a join token, after its certificate has expired or its root CA was rotated away. The node
 * proves its identity by signing a claim with the key of its last certificate (docs/internals/pki.md, "The way back").
 */
import { createHash, type KeyObject, sign, verify } from 'node:crypto';
import type { RejoinClaim } from '../domain/managers/ca/ports.ts';
import { orElse, PkiError } from './errors.ts';
import { acceptPublicKey, signatureScheme } from './keys.ts';
import { pemDecodeOne } from './pem.ts';

/** A connection with key material that only its two ends know. */
export interface Channel {
  getProtocol(): string | null;
  exportKeyingMaterial(length: number, label: string, context: Buffer): Buffer;
}
const channelLabel = 'EXPORTER-natswarm-rejoin';
const channelBytes = 32;
/** A DER signature of RSA-8192 has 1 KiB. */
const proofCharsMax = 2_048;

/** Returns a base64url value unique to this TLS connection, so that a proof made on it is invalid on others. Throws `bad-request`. */
export function rejoinChannel(socket: Channel): string {
  // Before TLS 1.3, an attacker can make two connections export the same value.
  if (socket.getProtocol() !== 'TLSv1.3') throw new PkiError('bad-request', 'TLS 1.3 is needed');
  return socket
    .exportKeyingMaterial(channelBytes, channelLabel, Buffer.alloc(0))
    .toString('base64url');
}

/** Returns the bytes to sign. They tie the proof to one cluster, node, TLS connection and request for a new certificate. */
function messageOf({ clusterId, nodeId, channel, requestPem }: RejoinClaim): Buffer {
  const request = createHash('sha256').update(pemDecodeOne('CERTIFICATE REQUEST', requestPem));
  // As JSON no field can run into the next.
  const fields = ['natswarm rejoin 1', clusterId, nodeId, channel, request.digest('hex')];
  return Buffer.from(JSON.stringify(fields));
}

/** Signs a rejoin claim with the node's last key, and returns the proof in base64. Throws `bad-key`, `bad-pem`. */
export const proveRejoin = (claim: RejoinClaim, lastKey: KeyObject): string =>
  sign(signatureScheme(lastKey).digest, messageOf(claim), lastKey).toString('base64');

/** Reports whether the holder of the last certificate's key made this claim. Never throws for anything that the node sends. */
export function checkRejoin(claim: RejoinClaim, proof: string, lastPublicKey: Buffer): boolean {
  if (proof.length > proofCharsMax) return false;
  const signature = Buffer.from(proof, 'base64');
  // Node's base64 decoder skips invalid characters, so the proof is encoded again to reject any text but the canonical one.
  if (signature.toString('base64') !== proof) return false;
  return orElse(false, () => {
    const key = acceptPublicKey(lastPublicKey);
    return verify(signatureScheme(key).digest, messageOf(claim), key, signature);
  });
}
