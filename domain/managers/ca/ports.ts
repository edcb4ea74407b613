/** The issuer of a certificate, as in TLSInfo of Docker's API: subject and key, base64 of their DER. */
export interface IssuerId {
  readonly subject: string;
  readonly publicKey: string;
}

export interface RootMaterial {
  readonly certPem: string;
  readonly keyPem: string;
}

/** A root that a user provides, or Swarm's error about it. */
export type RootReading =
  | {
      readonly ok: true;
      /** This and the following fields describe the first certificate. */
      readonly issuer: IssuerId;
      readonly notAfter: number;
      readonly certificates: number;
      /** The key in canonical form; '' if none was given. */
      readonly keyPem: string;
    }
  | { readonly ok: false; readonly text: string };

/**
 * Cryptography and external CAs, for decisions about the CA. All calls are synchronous: requests to external CAs are made before
 * (`external-requests.ts`). A decision that runs twice gets two new roots, of which only the committed one counts.
 */
export interface CaTools {
  /** Returns the PEM in canonical form, or '' for none. A text with other PEM blocks is returned unchanged, and refused by `readRoot`. */
  readonly normalize: (pem: string) => string;
  newRoot(): RootMaterial;
  /** Reads and validates a user's root, with its key unless that is ''. */
  readRoot(certPem: string, keyPem: string): RootReading;
  /** Returns the issuer that appears in certificates of this root. Throws if the root, which is our own, cannot be read. */
  issuerOf(rootPem: string): IssuerId;
  /** Signs `certPem` as an intermediate of `signer`; returns undefined if that fails. */
  crossSign(signer: RootMaterial, certPem: string): string | undefined;
  /** Reports whether one of the external CAs at these URLs responds with a certificate of this root. */
  externalResponds(rootPem: string, urls: readonly string[]): boolean;
  /** Has an external CA with the key of `rootPem` sign the new root as an intermediate. Returns undefined if that fails. */
  externalCrossSign(
    rootPem: string,
    urls: readonly string[],
    newRoot: RootMaterial,
  ): string | undefined;
}

/** The tools that need no external CA. */
export type LocalCaTools = Omit<CaTools, 'externalResponds' | 'externalCrossSign'>;

/** The claim that a rejoining node signs. It cannot be reused for another node, cluster, key or attempt. */
export interface RejoinClaim {
  readonly clusterId: string;
  readonly nodeId: string;
  /** A value that identifies the connection, and is known to its two ends; see `rejoinChannel`. */
  readonly channel: string;
  /** The request for the new certificate, with its own signature by the new key. */
  readonly requestPem: string;
}
