import { mkdirSync, rmSync } from 'node:fs';
import { open, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { EngineError } from '../../actors/agent/ports/executor.ts';
import { limits } from '../../domain/common/limits.ts';
import type { DiskSpace } from '../../domain/common/disk-space.ts';
import { spaceOf } from '../disk-space.ts';
import { Blob } from './blob.ts';

interface StoredBlob {
  readonly blob: Blob;
  /** Resolves when its file exists. */
  readonly made: Promise<void>;
  usedAt: number;
  /** The number of exports, transfers and readers that need the blob now. */
  users: number;
}

/** Stores the image blobs that are transferred between nodes. They stay cached for a while for further nodes. */
export class BlobStore {
  readonly #dir: string;
  readonly #blobs = new Map<string, StoredBlob>();
  /** Blobs that have passed the check for free space. Their files are sparse until they are filled. */
  readonly #reserved = new WeakSet<Blob>();
  readonly #space: (path: string) => Promise<DiskSpace>;

  constructor(dir: string, space: (path: string) => Promise<DiskSpace> = spaceOf) {
    this.#dir = dir;
    this.#space = space;
    rmSync(dir, { recursive: true, force: true });
    mkdirSync(dir, { recursive: true, mode: 0o700 });
  }

  /** Returns a stored blob and marks it as just used, which delays its eviction. */
  get(digest: string): Blob | undefined {
    const entry = this.#blobs.get(digest);
    if (entry !== undefined) entry.usedAt = performance.now();
    return entry?.blob;
  }

  /**
   * Protects a blob from eviction until `release`. If the store lacks the blob, an empty blob of this size is created. Rejects with an
   * `EngineError` if the size exceeds the limit or the free disk space, or differs from the size of the stored blob.
   */
  async hold(digest: string, size: number): Promise<Blob> {
    const known = this.#blobs.get(digest);
    if (known !== undefined && known.blob.size === size) {
      known.users += 1;
      await known.made;
      return known.blob;
    }
    if (known !== undefined || size > limits.imageBlobBytesMax)
      throw new EngineError(`the size of ${digest} cannot be ${size} bytes`, false);
    const blob = new Blob(digest, size, join(this.#dir, digest.replace(':', '-')));
    const made = this.#make(blob);
    this.#blobs.set(digest, { blob, made, usedAt: performance.now(), users: 1 });
    try {
      await made;
      return blob;
    } catch (error) {
      this.#blobs.delete(digest);
      throw error;
    }
  }

  async #make(blob: Blob): Promise<void> {
    const { file: path, size } = blob;
    await this.#reserve(blob);
    await using file = await open(path, 'w', 0o600);
    await file.truncate(size);
  }

  /** Stores a manifest that arrived in one piece. */
  async put(digest: string, bytes: Buffer): Promise<Blob> {
    const blob = await this.hold(digest, bytes.length);
    try {
      if (!blob.isVerified) await writeFile(blob.file, bytes, { mode: 0o600 });
      blob.fill();
      blob.isVerified = true;
      return blob;
    } finally {
      this.release(blob);
    }
  }

  release({ digest }: Blob): void {
    const entry = this.#blobs.get(digest);
    if (entry === undefined) return;
    entry.users -= 1;
    entry.usedAt = performance.now();
  }

  /** Reserves disk space for the blob, evicting unused blobs if needed. Rejects with an `EngineError` if there is not enough. */
  async #reserve(blob: Blob): Promise<void> {
    if (await this.#tryReserve(blob)) return;
    await this.sweep(0);
    if (await this.#tryReserve(blob)) return;
    const mb = Math.ceil(blob.size / 1e6);
    throw new EngineError(
      `insufficient disk space for ${mb} MB of image data in ${this.#dir}`,
      false,
    );
  }

  /** Removes the blobs that nobody holds and that were last used at least `unusedMs` ago. */
  async sweep(unusedMs: number = limits.imageRetentionMs): Promise<void> {
    const now = performance.now();
    for (const [digest, { blob, usedAt, users }] of this.#blobs) {
      if (users > 0 || now - usedAt < unusedMs) continue;
      this.#blobs.delete(digest);
      await rm(blob.file, { force: true });
    }
  }

  /** Reserves space for a blob if enough stays free. The missing pieces of other blobs count as used, although their files are sparse. */
  async #tryReserve(wanted: Blob): Promise<boolean> {
    let { free } = await this.#space(this.#dir);
    for (const { blob } of this.#blobs.values())
      if (this.#reserved.has(blob)) free -= Math.min(blob.size, blob.left * blob.pieceBytes);
    if (free - wanted.size < limits.imageDiskFreeBytes) return false;
    this.#reserved.add(wanted);
    return true;
  }
}
