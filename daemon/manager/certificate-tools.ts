import { createPublicKey, type KeyObject } from 'node:crypto';
import type {
  CertificateRequest,
  CertificateTools,
  NodeKey,
} from '../../actors/node/membership/certificate/certificate-issuer.ts';
import {
  certificateLifeMs,
  type SigningRoot,
  signingOf,
} from '../../domain/managers/ca/signing.ts';
import { errorText, Fault } from '../../domain/common/errors.ts';
import { idFromBytes } from '../../domain/common/ids.ts';
import type { Cluster } from '../../domain/model/objects.ts';
import {
  Authority,
  type CfsslConnect,
  caTools,
  checkRejoin,
  PkiError,
  pemEncode,
  pinOfKey,
  readRequest,
  signExternally,
  tokenMatches,
  verifyNodeCertificate,
} from '../../pki/mod.ts';

export interface CertificateToolsOptions {
  readonly now: () => number;
  readonly connect: CfsslConnect;
  readonly onCaFailure: (url: string, error: unknown) => void;
}

/** A certificate request, parsed and validated once. Only an external CA needs its PEM text. */
interface Request extends CertificateRequest {
  readonly pem: string;
  readonly publicKey: ReturnType<typeof readRequest>;
}

/** Returns the PKI operations that the certificate issuer needs: parsing requests, verifying certificates and proofs, and signing. */
export function certificateTools(options: CertificateToolsOptions): CertificateTools<Request> {
  const { now, connect, onCaFailure } = options;
  const authorityOf = cachedAuthority();
  return {
    tokenMatches,
    request: (pem) => {
      const publicKey = keyOf(pem);
      // The pin is the hash of the public key. A new node's ID is derived from it.
      const { key, pin } = nodeKeyOf(publicKey);
      return { key, pin, nodeId: idFromBytes(Buffer.from(pin, 'hex')), pem, publicKey };
    },
    holder: (certificate, roots, clusterId) => {
      const pem = pemEncode('CERTIFICATE', certificate);
      const verified = verifyNodeCertificate(pem, roots, clusterId, now());
      if (!verified.ok)
        throw new Fault('Unauthenticated', `the certificate is refused: ${verified.reason}`);
      const { nodeId, role } = verified;
      return { nodeId, role, ...nodeKeyOf(verified.certificate.x509.publicKey) };
    },
    // `keys` are the known public keys of a rejoining node. Returns the key that has signed the proof, or undefined.
    provedBy: (claim, proof, keys) => {
      const provenKey = keys
        .map((key) => Buffer.from(key, 'base64'))
        .find((key) => checkRejoin(claim, proof, key));
      return (
        provenKey && nodeKeyOf(createPublicKey({ key: provenKey, format: 'der', type: 'spki' }))
      );
    },
    sign: async (cluster, nodeId, role, { pem, publicKey }) => {
      const signing = signingOf(cluster, caTools(now).normalize);
      // The swarm signs with its own CA key if it has one, and otherwise asks an external CA.
      if (signing.by === 'key') {
        const validityMs = certificateLifeMs(cluster);
        const authority = authorityOf(cluster, signing.material);
        return authority.signNode({ nodeId, role, publicKey, validityMs, nowMs: now() });
      }
      const request = { nodeId, role, clusterId: cluster.id, requestPem: pem };
      try {
        return await signExternally(connect, signing, request, now, onCaFailure);
      } catch (error) {
        throw new Fault('Unavailable', `no external CA signed the request: ${errorText(error)}`);
      }
    },
  };
}

/** Returns a function that builds the signing authority and caches the last one, because reading a key is slow compared with signing. */
function cachedAuthority(): (cluster: Cluster, material: SigningRoot) => Authority {
  let cached: { readonly of: Cluster; readonly authority: Authority } | undefined;
  return (cluster, material) => {
    const isSame =
      cached?.of.rootCa === cluster.rootCa && cached.of.rootRotation === cluster.rootRotation;
    if (cached === undefined || !isSame)
      cached = { of: cluster, authority: new Authority(material) };
    return cached.authority;
  };
}

const spkiOf = (key: KeyObject): Buffer => key.export({ type: 'spki', format: 'der' });
const nodeKeyOf = (key: KeyObject): NodeKey => ({
  key: spkiOf(key).toString('base64'),
  pin: pinOfKey(key),
});

function keyOf(request: string): Request['publicKey'] {
  try {
    return readRequest(request);
  } catch (error) {
    if (error instanceof PkiError) throw new Fault('InvalidArgument', `CSR: ${error.message}`);
    throw error;
  }
}
