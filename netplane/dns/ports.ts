import type { Resolved } from '../../domain/orchestration/network/names.ts';

/** The names that containers may resolve. */
export interface NameSource {
  /** Resolves one of the cluster's names for a client. Returns undefined for any other name, which is then forwarded. */
  resolve(client: string, name: string): Resolved | undefined;
  /** Returns the name of an address on the client's networks. */
  reverse(client: string, address: string): string | undefined;
  /** Returns the name servers for external names. There are none if the client may not resolve such names. */
  upstreams(client: string): Upstreams;
}

/** Name servers for other names. */
export interface Upstreams {
  /** `address` or `address:port`, in their order. */
  readonly servers: readonly string[];
  /** By server: the address of this machine from which it is reached, if it is a container. */
  readonly sources?: ReadonlyMap<string, string>;
  /** The external names that the engine's resolver should look up from within the container. */
  readonly leftToEngine?: 'all-names' | 'unknown-names';
  /** The client's timeout, ms. */
  readonly timeoutMs: number;
}
