import { readFile, rm, stat, writeFile } from 'node:fs/promises';
import { ifMissing } from '../../lib/missing.ts';
import { keysOf, newWireguardKeys, type WireguardKeys } from './wireguard.ts';

export interface TunnelKeysOptions {
  /** File of this node's private key until the machine restarts, never on a disk. */
  readonly keyFile: string;
}

/** Lifetime of a key, ms. WireGuard derives session keys from it, which change every two minutes. */
const keyLifeMs = 30 * 24 * 3_600_000;

interface OwnKeys {
  readonly used: WireguardKeys;
  /** Announced to the cluster, and used as soon as other nodes expect it. */
  readonly next: WireguardKeys | undefined;
}

/** Keeps and renews this node's keys for the tunnel. A machine without WireGuard has none. */
export class TunnelKeys {
  readonly #options: TunnelKeysOptions;
  readonly #findObstacle: () => Promise<string | undefined>;
  #keys: Promise<OwnKeys | undefined> | undefined;
  /** Why there are no keys. */
  obstacle: string | undefined;

  constructor(options: TunnelKeysOptions, findObstacle: () => Promise<string | undefined>) {
    this.#options = options;
    this.#findObstacle = findObstacle;
  }

  /** The public key to announce. */
  async newest(): Promise<string | undefined> {
    let keys = await this.#ownKeys();
    if (keys === undefined) return undefined;
    const mtimeMs = await stat(this.#options.keyFile).then(
      (file) => file.mtimeMs,
      () => undefined,
    );
    // the file was removed
    if (mtimeMs === undefined) await this.#write(keys);
    else if (keys.next === undefined && Date.now() - mtimeMs > keyLifeMs)
      keys = await this.#write({ used: keys.used, next: newWireguardKeys() });
    return (keys.next ?? keys.used).publicKey;
  }

  /** Makes the next call look for WireGuard again. */
  retry(): void {
    this.#keys = undefined;
  }

  async remove(): Promise<void> {
    this.#keys = undefined;
    await rm(this.#options.keyFile, { force: true });
  }

  /** The keys that other nodes expect. */
  async knownAs(publicKey: string | undefined): Promise<WireguardKeys | undefined> {
    const keys = await this.#ownKeys();
    if (keys?.next === undefined || keys.next.publicKey !== publicKey) return keys?.used;
    return (await this.#write({ used: keys.next, next: undefined })).used;
  }

  async #ownKeys(): Promise<OwnKeys | undefined> {
    this.#keys ??= this.#readKeys();
    try {
      return await this.#keys;
    } catch (error) {
      // the next call tries again
      this.#keys = undefined;
      throw error;
    }
  }

  async #readKeys(): Promise<OwnKeys | undefined> {
    this.obstacle = await this.#findObstacle();
    if (this.obstacle !== undefined) return undefined;
    const { keyFile } = this.#options;
    const known = await readFile(keyFile, 'utf8').catch(ifMissing(undefined));
    if (known === undefined) return this.#write({ used: newWireguardKeys(), next: undefined });
    const [used = '', next] = known.split('\n');
    return { used: keysOf(used), next: next === undefined ? undefined : keysOf(next) };
  }

  async #write(keys: OwnKeys): Promise<OwnKeys> {
    const lines = [keys.used, keys.next].flatMap((each) => each?.privateKey ?? []);
    await writeFile(this.#options.keyFile, lines.join('\n'), { mode: 0o600 });
    this.#keys = Promise.resolve(keys);
    return keys;
  }
}
