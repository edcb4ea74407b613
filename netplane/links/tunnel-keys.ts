import type { Problems } from '../problems.ts';
import { keysOf, newWireguardKeys, type WireguardKeys } from './wireguard.ts';

/** A node's private keys, base64. */
export interface StoredTunnelKeys {
  readonly used: string;
  /** Announced to the cluster, and used as soon as other nodes expect it. */
  readonly next?: string;
  /** When the newest key is replaced, ms since 1970. */
  readonly renewAt: number;
}

/** Keeps a node's keys over reboots, because a peer whose daemon is stopped or locked cannot learn a new one. */
export interface TunnelKeyStore {
  /** Returns undefined if the node has no usable keys. */
  read(): StoredTunnelKeys | undefined;
  write(keys: StoredTunnelKeys): void;
  remove(): void;
}

export interface TunnelKeysOptions {
  readonly keyStore: TunnelKeyStore;
  readonly problems: Problems;
}

/** Lifetime of a key, ms. WireGuard derives session keys from it, which change every two minutes. */
export const keyLifeMs = 30 * 24 * 3_600_000;

/** Generates and renews this node's keys for the tunnel. A machine without WireGuard has none. */
export class TunnelKeys {
  readonly #options: TunnelKeysOptions;
  readonly #findObstacle: () => Promise<string | undefined>;
  #probe: Promise<string | undefined> | undefined;
  /** The first keys while they cannot be stored. A full disk must not cut the node off. */
  #unsaved: StoredTunnelKeys | undefined;
  /** Why there are no keys. */
  obstacle: string | undefined;

  constructor(options: TunnelKeysOptions, findObstacle: () => Promise<string | undefined>) {
    this.#options = options;
    this.#findObstacle = findObstacle;
  }

  /** Returns the public key to announce, generating the next key if a renewal is due. Returns undefined without WireGuard. */
  async publicKeyToAnnounce(): Promise<string | undefined> {
    if (!(await this.#hasWireguard())) return undefined;
    let keys = this.#load();
    if (keys.next === undefined && Date.now() >= keys.renewAt) {
      const next = newWireguardKeys().privateKey;
      const renewed = { used: keys.used, next, renewAt: Date.now() + keyLifeMs };
      if (this.#save(renewed)) keys = renewed;
    }
    return keysOf(keys.next ?? keys.used).publicKey;
  }

  /** Makes the next call probe for WireGuard again. */
  retry(): void {
    this.#probe = undefined;
  }

  remove(): void {
    this.#unsaved = undefined;
    this.#options.keyStore.remove();
  }

  /** Returns the key pair to use, given the public key that other nodes expect. It switches to the next key once they expect that. */
  async keysFor(publicKey: string | undefined): Promise<WireguardKeys | undefined> {
    if (!(await this.#hasWireguard())) return undefined;
    const { used, next, renewAt } = this.#load();
    if (next === undefined || keysOf(next).publicKey !== publicKey) return keysOf(used);
    this.#save({ used: next, renewAt });
    return keysOf(next);
  }

  async #hasWireguard(): Promise<boolean> {
    this.#probe ??= this.#findObstacle().catch((error: unknown) => {
      this.retry();
      throw error;
    });
    this.obstacle = await this.#probe;
    return this.obstacle === undefined;
  }

  /** Reads the store each time, because locking a manager makes its keys due for renewal. */
  #load(): StoredTunnelKeys {
    const stored = this.#options.keyStore.read();
    const keys = stored ??
      this.#unsaved ?? { used: newWireguardKeys().privateKey, renewAt: Date.now() + keyLifeMs };
    this.#unsaved = stored !== undefined || this.#save(keys) ? undefined : keys;
    return keys;
  }

  /** Returns whether the keys were stored. After a failure, the next call of `publicKeyToAnnounce` or `keysFor` tries again. */
  #save(keys: StoredTunnelKeys): boolean {
    const { keyStore, problems } = this.#options;
    try {
      keyStore.write(keys);
    } catch (error) {
      problems.report('key file', error);
      return false;
    }
    problems.resolve('key file');
    return true;
  }
}
