/** A key for which a node got a certificate. */
export interface IssuedKey {
  /** The public key, base64 of the DER. */
  readonly key: string;
  /** When it was last requested or used, ms. */
  readonly seenAt: number;
  /** The new key for which the node used this one to rejoin. It is valid for no other. */
  readonly spentOn?: string;
  /** Reported by the node to an earlier version, not recorded when it was issued. */
  readonly isTold?: true;
}
