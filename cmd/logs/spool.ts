import { randomUUID } from 'node:crypto';
import { type FileHandle, open, unlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { userMessage } from '../../client/user-message.ts';
import type { Lines, TaskLine } from '../../domain/monitoring/logs/merge.ts';

/** How much is buffered in memory before a file is used. It is enough for most requests. */
const memoryBytes = 8 * 1024 * 1024;
/** Lines per batch. The merge holds one batch of every log in memory. */
const batchLines = 256;

type Batch = Buffer | { readonly position: number; readonly length: number };

/** A log that can be read once more. */
export interface StoredLog {
  readonly count: number;
  readonly lines: Lines;
}

/** Stores logs that cannot be merged yet: first in memory, then in a temporary file. */
export class Spool implements AsyncDisposable {
  #memoryLeft: number;
  #file: Promise<FileHandle> | undefined;
  #size = 0;

  constructor(memoryBytesMax = memoryBytes) {
    this.#memoryLeft = memoryBytesMax;
  }

  /** Reads a log to its end and stores it for replay. */
  async store(log: Lines): Promise<StoredLog> {
    const batches: Batch[] = [];
    let count = 0;
    for await (const lines of log) {
      count += lines.length;
      for (let at = 0; at < lines.length; at += batchLines)
        batches.push(await this.#write(lines.slice(at, at + batchLines)));
    }
    return { count, lines: this.#read(batches) };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await (await this.#file?.catch(() => undefined))?.close();
  }

  async #write(lines: readonly TaskLine[]): Promise<Batch> {
    const bytes = Buffer.from(JSON.stringify(lines));
    const { length } = bytes;
    this.#memoryLeft -= length;
    if (this.#memoryLeft >= 0) return bytes;
    const position = this.#size;
    this.#size += length;
    try {
      const file = await (this.#file ??= namelessFile());
      for (let at = 0; at < length;)
        at += (await file.write(bytes, at, length - at, position + at)).bytesWritten;
    } catch (error) {
      const advice = 'Request fewer lines with --since, or set TMPDIR to another directory.';
      const text = `cannot buffer logs in ${tmpdir()}: ${userMessage(error)}. ${advice}`;
      throw new Error(text, { cause: error });
    }
    return { position, length };
  }

  async *#read(batches: readonly Batch[]): AsyncGenerator<readonly TaskLine[]> {
    for (const batch of batches) {
      const bytes = 'position' in batch ? Buffer.alloc(batch.length) : batch;
      if ('position' in batch) await (await this.#file)?.read(bytes, batch);
      yield JSON.parse(bytes.toString()) as TaskLine[];
    }
  }
}

/** Opens a temporary file and unlinks it. Logs may contain secrets, so nobody else may open it, and it must vanish on any exit. */
async function namelessFile(): Promise<FileHandle> {
  const path = join(tmpdir(), `natswarm-spool-${randomUUID()}`);
  const file = await open(path, 'wx+', 0o600);
  await unlink(path);
  return file;
}
