import type { KeyObject } from 'node:crypto';
import type { SigningRoot } from '../domain/managers/ca/signing.ts';
import {
  crossSignRoot,
  issueNodeCertificate,
  issueRoot,
  makeIssuer,
  type SigningCa,
} from './certificate.ts';
import { type Role, requireIdentityName } from './identity.ts';
import { generateKeys, privateKeyFromPem, privateKeyToPem } from './keys.ts';
import { normalizeCertificates, pemDecodeOne, pemEncode } from './pem.ts';
import { readRequest } from './request.ts';

/** Who gets a certificate. Another machine's key comes in a certificate request; this machine's is passed directly. */
export type SignOptions = {
  readonly nodeId: string;
  readonly role: Role;
  readonly validityMs: number;
  readonly nowMs: number;
} & ({ readonly publicKey: KeyObject } | { readonly requestPem: string });

/** Creates a root CA for a new cluster or for `swarm ca --rotate`: P-256, valid for 20 years. Throws `bad-name`. */
export function createCluster(options: {
  readonly clusterId: string;
  readonly nowMs: number;
}): SigningRoot {
  requireIdentityName('cluster ID', options.clusterId);
  const { privateKey } = generateKeys();
  return {
    clusterId: options.clusterId,
    rootCertPem: issueRoot({ key: privateKey, nowMs: options.nowMs }),
    rootKeyPem: privateKeyToPem(privateKey),
  };
}

/** A CA ready to sign: material read and checked once, used for many certificates. */
export class Authority {
  readonly clusterId: string;
  readonly rootCertPem: string;
  readonly #issuer: SigningCa;
  readonly #intermediatePem: string;

  /**
   * Checks that the certificate is a CA's and that the key belongs to it. Throws `bad-pem`, `bad-certificate`,
   * `not-a-ca`, `bad-key`, `key-mismatch`, `bad-name`.
   */
  constructor(material: SigningRoot) {
    requireIdentityName('cluster ID', material.clusterId);
    this.clusterId = material.clusterId;
    this.rootCertPem = pemEncode('CERTIFICATE', pemDecodeOne('CERTIFICATE', material.rootCertPem));
    this.#issuer = makeIssuer(this.rootCertPem, privateKeyFromPem(material.rootKeyPem));
    this.#intermediatePem =
      material.intermediatePem === undefined ? '' : normalizeCertificates(material.intermediatePem);
  }

  /**
   * Issues a certificate as PEM, followed by the intermediate while a rotation runs. Name, role and validity
   * are the caller's decision; a request gives its key only. Throws `bad-request`, `bad-key`, `bad-pem`,
   * `bad-der` for a bad request, `bad-name`, `bad-validity` for bad arguments.
   */
  signNode(options: SignOptions): string {
    const publicKey = 'requestPem' in options ? readRequest(options.requestPem) : options.publicKey;
    const leaf = issueNodeCertificate({
      ...options,
      issuer: this.#issuer,
      publicKey,
      clusterId: this.clusterId,
    });
    return leaf + this.#intermediatePem;
  }

  /** Returns the new root as an intermediate of this one; see `crossSignRoot`. */
  crossSign(newRootPem: string): string {
    return crossSignRoot(this.#issuer, newRootPem);
  }
}
