import { existsSync, readdirSync, rmSync, statSync } from 'node:fs';
import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  isAfter,
  isKnownFrom,
  type PlacedChange,
  type RecordPlace,
  recordPlaceOf,
} from '../../domain/common/record-place.ts';
import { decodeBody, encodeBody } from '../codec.ts';
import type { Archive, ArchivePage } from '../ports.ts';
import { FrameWriter, readFrames } from './frames.ts';

export interface ArchiveOptions {
  /** A separate folder; made if missing. */
  readonly dir: string;
  /** Data key, 32 bytes. */
  readonly key: Uint8Array;
  /** Limit for all files together: the oldest are removed. */
  readonly bytesMax: number;
  /** Older entries are removed with the next change, ms; absent: there is no limit. */
  readonly ageMsMax?: number;
  /** The newest record of the log in the state: new entries follow it. */
  readonly index: number;
  readonly onFault: (error: unknown) => void;
}

/** A part of a file: everything after record `after`, up to record `upTo`. */
interface Entry<T> {
  readonly after: number;
  readonly upTo: number;
  readonly items: readonly T[];
}

/** One file of the archive. Its name consists of `after`, the record before its first one, and `since`, its start time in ms. */
interface ArchiveFile {
  readonly name: string;
  readonly after: number;
  readonly since: number;
  bytes: number;
}

const saveMs = 1_000;
const itemsUnsavedMax = 1_000;
/** Entries that may wait for a slow disk; more are dropped. */
const entriesWaitingMax = 20;
/** A file is read as a whole. */
const fileBytesMax = 256 * 1024;
const entryBytesMax = 15 * 1024 * 1024;
/** With an age limit, a file spans at most 1/`filesPerAge` of that age, because files are removed as a whole. */
const filesPerAge = 20;
/** The minimum disk space that a file occupies. */
const blockBytes = 4_096;
/** After each file a reader pauses for this multiple of the time that it took: all readers use at most a fifth of a core. */
const readPauseFactor = 4;
/** Every journal file's header names a generation of the state log. An archive spans generations, so its files always name 0. */
const generation = 0;

/**
 * The history of the cluster, in encrypted files of this manager. They are written in the background and never synced: a power
 * failure loses the last seconds, but no command waits for the disk. A page with `isWhole: false` tells a reader that items are missing.
 *
 * A "record" is one transaction of the state log, identified by its index. An "item" is an event from a record. An "entry" is a batch of
 * the items of consecutive records, and a file is a sequence of entries.
 *
 * Writing: `add` collects items, `#save` queues them as one entry within a second, and `#write` appends that to the open file. A file is
 * closed when it is full or old, and the oldest files are removed at the limits for size and age.
 * Reading: `read` finds the file that covers a position, and returns one page from it. Reads are paced to leave CPU time for commands.
 */
export class FileArchive<T extends PlacedChange> implements Archive<T> {
  readonly #options: ArchiveOptions;
  /** The oldest first. */
  #files: readonly ArchiveFile[] = [];
  /** The open file, and the last record in it. */
  #current: { readonly writer: FrameWriter; readonly file: ArchiveFile; upTo: number } | undefined;
  /** Items that were added but are not queued for writing yet. */
  #unsaved: T[] = [];
  /** The index of the last record that `#save` has handled. */
  #savedUpTo: number;
  /** The index of the last record that was added. */
  #addedUpTo: number;
  #saveTimer: NodeJS.Timeout | undefined;
  #entriesWaiting = 0;
  /** Writes run one after the other, and so do reads; these promises never reject. */
  #writing: Promise<void> = Promise.resolve();
  #reading: Promise<unknown> = Promise.resolve();
  #lastRead:
    | { readonly name: string; readonly bytes: number; readonly entries: readonly Entry<T>[] }
    | undefined;

  constructor(options: ArchiveOptions) {
    const { dir, index, onFault } = options;
    this.#options = options;
    this.#savedUpTo = index;
    this.#addedUpTo = index;
    try {
      const files = filesIn(dir);
      this.#files = files.filter(({ after }) => after < index);
      // Delete files that begin at or after the state's newest record. They belong to another history, as after restoring a backup.
      for (const { name, after } of files) if (after >= index) rmSync(join(dir, name));
    } catch (error) {
      onFault(error);
    }
  }

  add(items: readonly T[], index: number): void {
    this.#addedUpTo = index;
    // The index of a record without items is saved too. Otherwise the record would look like a gap after a crash.
    for (const item of items) this.#unsaved.push(item);
    if (this.#unsaved.length >= itemsUnsavedMax) this.#save();
    else this.#saveTimer ??= setTimeout(() => this.#save(), saveMs);
  }

  /** Returns the log position at which the file that covers this time begins, or the log's beginning if the archive is younger. */
  placeAt(ms: number): RecordPlace {
    return { after: this.#files.findLast(({ since }) => since <= ms)?.after ?? 0 };
  }

  read(from: RecordPlace, max: number): Promise<ArchivePage<T> | undefined> {
    const page = this.#reading.then(() => this.#timedRead(from, max));
    this.#reading = page.then(pauseAfterRead);
    return page.then(({ found }) => found);
  }

  async close(): Promise<void> {
    this.#save();
    await this.#writing;
    await this.#closeFile().catch(this.#options.onFault);
  }

  /** Queues the unsaved items for writing, as one entry. If too many entries wait for the disk, it is dropped and becomes a gap. */
  #save(): void {
    clearTimeout(this.#saveTimer);
    this.#saveTimer = undefined;
    const entry = { after: this.#savedUpTo, upTo: this.#addedUpTo, items: this.#unsaved };
    this.#savedUpTo = this.#addedUpTo;
    this.#unsaved = [];
    const hasNewRecords = entry.upTo !== entry.after;
    const isQueueFull = this.#entriesWaiting === entriesWaitingMax;
    if (!hasNewRecords || isQueueFull) return;
    this.#entriesWaiting += 1;
    this.#writing = this.#writing
      .then(() => this.#write(entry))
      .catch((error: unknown) => {
        this.#options.onFault(error);
        // Close the file: what was written before the error stays valid.
        return this.#closeFile().catch(() => undefined);
      })
      .finally(() => (this.#entriesWaiting -= 1));
  }

  async #write(entry: Entry<T>): Promise<void> {
    const { ageMsMax = Number.POSITIVE_INFINITY } = this.#options;
    // The entry after a dropped one begins another file, so that readers notice the gap.
    const isAfterGap = this.#current?.upTo !== entry.after;
    if (isAfterGap || ageOf(this.#current?.file) > ageMsMax / filesPerAge) await this.#closeFile();
    this.#current ??= await this.#openFile(entry);
    const { writer, file } = this.#current;
    await writer.write(encodeBody(entry, 'msgpack', entryBytesMax));
    this.#current.upTo = entry.upTo;
    file.bytes = writer.bytes;
    if (writer.bytes > fileBytesMax) await this.#closeFile();
    await this.#dropOldest();
  }

  async #openFile({ after, items }: Entry<T>) {
    const since = items[0]?.at ?? Date.now();
    const name = `${String(after).padStart(16, '0')}-${since}`;
    const { key, dir } = this.#options;
    await mkdir(dir, { recursive: true, mode: 0o700 });
    const file = { name, after, since, bytes: 0 };
    const options = { file: join(dir, name), kind: 'archive', key, generation } as const;
    const writer = await FrameWriter.create(options);
    this.#files = [...this.#files, file];
    return { writer, file, upTo: after };
  }

  async #closeFile(): Promise<void> {
    const open = this.#current;
    this.#current = undefined;
    await open?.writer.close();
  }

  /** Removes the oldest files until the archive is within its limits. The newest file always stays. */
  async #dropOldest(): Promise<void> {
    const { bytesMax, ageMsMax = Number.POSITIVE_INFINITY } = this.#options;
    let bytes = this.#files.reduce((sum, file) => sum + sizeOnDisk(file), 0);
    // The oldest file has expired once the next file's start is too old, because all its entries precede that.
    const hasOldestExpired = (): boolean => ageOf(this.#files[1]) > ageMsMax;
    while (this.#files.length > 1 && (bytes > bytesMax || hasOldestExpired())) {
      const [oldest, ...newer] = this.#files as [ArchiveFile, ...ArchiveFile[]];
      this.#files = newer;
      bytes -= sizeOnDisk(oldest);
      await this.#remove(oldest.name);
    }
  }

  async #timedRead(from: RecordPlace, max: number): Promise<Reading<T>> {
    const began = performance.now();
    const found = await this.#pageAfter(from, max);
    return { found, ms: performance.now() - began };
  }

  /** Returns the next page from the file that covers `from`. If that has no more, it returns an empty page that leads to the next file. */
  async #pageAfter(from: RecordPlace, max: number): Promise<ArchivePage<T> | undefined> {
    const position = this.#files.findLastIndex((file) => isKnownFrom(file.after, from));
    const file = this.#files[position];
    const nextFile = this.#files[position + 1];
    const page = file && (await this.#pageOf(file, from, max));
    if (page !== undefined) return page;
    if (nextFile === undefined) return undefined;
    // There is a gap unless the next file begins exactly where the reader is.
    const isWhole = file !== undefined && nextFile.after === from.after;
    return { items: [], next: { after: nextFile.after }, isWhole };
  }

  /** Returns up to `max` of the file's items after `from`, or undefined if the file has nothing after that position. */
  async #pageOf(
    file: ArchiveFile,
    from: RecordPlace,
    max: number,
  ): Promise<ArchivePage<T> | undefined> {
    const entries = await this.#entriesOf(file);
    const items = entries.flatMap((entry) => entry.items).filter((item) => isAfter(item, from));
    const lastOfFullPage = items[max - 1];
    if (lastOfFullPage !== undefined && items.length > max)
      return { items: items.slice(0, max), next: recordPlaceOf(lastOfFullPage), isWhole: true };
    const upTo = entries.at(-1)?.upTo ?? file.after;
    // An empty page is still useful if it advances the reader: past records without items, or from within a record (`part`) to its end.
    const passesRecords = upTo > from.after;
    const finishesRecord = upTo === from.after && from.part !== undefined;
    const hasProgress = items.length > 0 || passesRecords || finishesRecord;
    return hasProgress ? { items, next: { after: upTo }, isWhole: true } : undefined;
  }

  /** Returns a file's entries. The last file read is cached: clients read page by page, and after a restart all read the newest file. */
  async #entriesOf({ name, bytes }: ArchiveFile): Promise<readonly Entry<T>[]> {
    if (this.#lastRead?.name !== name || this.#lastRead.bytes !== bytes)
      this.#lastRead = { name, bytes, entries: await this.#readFile(name) };
    return this.#lastRead.entries;
  }

  async #readFile(name: string): Promise<readonly Entry<T>[]> {
    const { dir, key, onFault } = this.#options;
    const entries: Entry<T>[] = [];
    try {
      const options = { file: join(dir, name), kind: 'archive', key, generation } as const;
      for await (const frame of readFrames(options))
        entries.push(decodeBody(frame, 'msgpack', entryBytesMax) as Entry<T>);
    } catch (error) {
      // The file was removed meanwhile or is damaged. The entries read so far are valid.
      onFault(error);
    }
    return entries;
  }

  #remove(name: string): Promise<void> {
    return rm(join(this.#options.dir, name), { force: true }).catch(this.#options.onFault);
  }
}

interface Reading<T> {
  readonly found: ArchivePage<T> | undefined;
  readonly ms: number;
}
const pauseAfterRead = ({ ms }: Reading<unknown>): Promise<void> => sleep(readPauseFactor * ms);

function filesIn(dir: string): readonly ArchiveFile[] {
  if (!existsSync(dir)) return [];
  const names = readdirSync(dir).filter((name) => /^\d{16}-\d+$/.test(name));
  return names.toSorted().map((name) => {
    const [after = 0, since = 0] = name.split('-').map(Number);
    return { name, after, since, bytes: statSync(join(dir, name)).size };
  });
}

const ageOf = (file: ArchiveFile | undefined): number =>
  file === undefined ? 0 : Date.now() - file.since;

const sizeOnDisk = ({ bytes }: ArchiveFile): number => Math.max(bytes, blockBytes);
