import { existsSync, readFileSync, rmSync, statSync } from 'node:fs';
import * as v from 'valibot';
import writeFileAtomic from 'write-file-atomic';
import { jsonFrom } from '../../lib/parse-json.ts';
import {
  keyLifeMs,
  type StoredTunnelKeys,
  type TunnelKeyStore,
} from '../../netplane/links/tunnel-keys.ts';
import { PkiError, unwrap, wrap } from '../../pki/mod.ts';

/** The part of `NodeFiles` that decides whose keys are stored, and in which form. */
interface Owner {
  identity(): { readonly nodeId: string } | undefined;
  /** Returns the manager's keys, if any. Throws while they are locked. */
  keys(): { readonly dataKey: string } | undefined;
  locks(): boolean;
}

/** A base64-encoded WireGuard key. `used` is the current one, and `next` its successor during a renewal. */
const key = v.pipe(v.string(), v.regex(/^[A-Za-z0-9+/]{43}=$/));
const keysSchema = v.object({ used: key, next: v.exactOptional(key), renewAt: v.number() });
const clearSchema = v.object({ nodeId: v.string(), keys: keysSchema });
const lockedSchema = v.object({ locked: v.string() });
type Content = v.InferOutput<typeof clearSchema>;

const purpose = 'tunnel keys';

/** The node's WireGuard keys in the state directory. With autolock, the data key encrypts them, like the certificate's key. */
export class TunnelKeyFile {
  readonly #file: string;
  readonly #owner: Owner;

  constructor(file: string, owner: Owner) {
    this.#file = file;
    this.#owner = owner;
  }

  /**
   * Returns the store of one node ID. Keys that were stored for another ID count as missing.
   * @param runFile where releases before 0.7 keep the keys. Peers already know the keys in that file, so the store's `read` also
   * writes: it copies these keys to the state directory, and deletes `runFile`.
   */
  storeOf(nodeId: string, runFile: string): TunnelKeyStore {
    const write = (keys: StoredTunnelKeys): void => {
      if (this.#owner.identity()?.nodeId !== nodeId)
        throw new Error('this node is not in the swarm');
      this.#write({ nodeId, keys }, this.#owner.locks());
      rmSync(runFile, { force: true });
    };
    const read = (): StoredTunnelKeys | undefined => {
      const adopted = keysInRunFile(runFile);
      if (adopted === undefined) {
        const content = this.#read()?.content;
        return content?.nodeId === nodeId ? content.keys : undefined;
      }
      try {
        write(adopted);
      } catch {
        // the keys stay in the run directory, and the next read tries again
      }
      return adopted;
    };
    const remove = (): void => {
      for (const file of [runFile, this.#file]) rmSync(file, { force: true });
    };
    return { read, write, remove };
  }

  /** Encrypts the file, or stores it in the clear. Keys that were on the disk in the clear are due for renewal once they are locked. */
  setLocked(isLocked: boolean): void {
    const found = this.#read();
    if (found === undefined || found.isLocked === isLocked) return;
    const { nodeId, keys } = found.content;
    this.#write({ nodeId, keys: isLocked ? { ...keys, renewAt: 0 } : keys }, isLocked);
  }

  /** Reads the file. A damaged one counts as missing, so that the node gets a new key. */
  #read(): { readonly content: Content; readonly isLocked: boolean } | undefined {
    if (!existsSync(this.#file)) return undefined;
    const stored = jsonFrom(readFileSync(this.#file, 'utf8'));
    const isLocked = v.is(lockedSchema, stored);
    const content = isLocked ? this.#unwrap(stored.locked) : stored;
    return v.is(clearSchema, content) ? { content, isLocked } : undefined;
  }

  #unwrap(locked: string): unknown {
    const dataKey = this.#dataKey();
    if (dataKey === undefined) return undefined;
    try {
      return jsonFrom(unwrap(Buffer.from(locked, 'base64'), dataKey, purpose));
    } catch (error) {
      if (error instanceof PkiError) return undefined;
      throw error;
    }
  }

  #write(content: Content, isLocked: boolean): void {
    const dataKey = this.#dataKey();
    const json = Buffer.from(JSON.stringify(content));
    // a new manager has no data key yet, and locks the file when it gets one
    const stored =
      isLocked && dataKey !== undefined
        ? { locked: wrap(json, dataKey, purpose).toString('base64') }
        : content;
    writeFileAtomic.sync(this.#file, `${JSON.stringify(stored)}\n`, { mode: 0o600 });
  }

  #dataKey(): Buffer | undefined {
    const keys = this.#owner.keys();
    return keys && Buffer.from(keys.dataKey, 'hex');
  }
}

/** Reads the key file of releases before 0.7. It has the current key and, during a renewal, the next one on a second line. */
function keysInRunFile(file: string): StoredTunnelKeys | undefined {
  if (!existsSync(file)) return undefined;
  const [used, next] = readFileSync(file, 'utf8').split('\n');
  const renewAt = Math.round(statSync(file).mtimeMs) + keyLifeMs;
  const keys = { used, ...(next && { next }), renewAt };
  return v.is(keysSchema, keys) ? keys : undefined;
}
