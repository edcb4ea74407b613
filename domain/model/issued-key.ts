/** A key for which a node got a certificate. */
export interface IssuedKey {
  /** The public key, base64 of the DER. */
  readonly key: string;
  /** When it was last requested or used, ms. */
  readonly seenAt: number;
  /** Set once the node has rejoined with this key: the new key that it requested then. This key is valid for no other request. */
  readonly spentOn?: string;
  /** Set if the key is known only because the node reported it to an earlier version, which did not record issued keys. */
  readonly isTold?: true;
}
