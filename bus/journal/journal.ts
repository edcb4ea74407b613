import { mkdir, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { assert } from '../../domain/common/assert.ts';
import { limits } from '../../domain/common/limits.ts';
import { syncDir } from '../durable-file.ts';
import { type Checkpoint, type Journal, JournalError, type LogRecord } from '../ports.ts';
import { readCheckpoint, writeCheckpoint } from './checkpoint-file.ts';
import { FrameWriter, readFrames } from './frames.ts';
import { decodeRecords, encodeRecords, inFrames, recordBytes } from './records.ts';

export interface JournalOptions {
  /** A separate folder; made if missing. */
  readonly dir: string;
  /** Data key, 32 bytes. */
  readonly key: Uint8Array;
  /** The log's generation; files of another one are refused. */
  readonly generation: number;
}

/** A file of records. `lastSeq` is the last whole record's sequence, 0 without any. */
interface Segment {
  readonly file: string;
  lastSeq: number;
}

const frameBytes = 1024 * 1024;
const segmentName = /^segment-(\d{10})$/;

/**
 * A manager's encrypted journal: a checkpoint (a snapshot of the state), and segment files with the log records after the checkpoint.
 * The state log is durable without the journal, so the journal is written in batches and commits do not wait for it. Records that a crash
 * cuts off are read from the log again.
 *
 * Life cycle: `load` is called once, first. Then `append` buffers records, `flush` writes the buffer to the newest segment, and
 * `checkpoint` replaces the segments with a new snapshot. `close` writes what is left.
 */
export class FileJournal implements Journal {
  readonly #options: JournalOptions;
  /** Oldest first; the one that is written is the last. */
  #segments: Segment[] = [];
  #writer: FrameWriter | undefined;
  #nextSegmentNumber = 0;
  #loaded = false;
  #closed = false;
  /** The last sequence appended or loaded. While it is undefined, a record with any sequence is accepted. */
  #lastSeq: number | undefined;
  #buffer: LogRecord[] = [];
  #bufferBytes = 0;
  /** The file operations run one after the other; this promise never rejects. */
  #queue: Promise<void> = Promise.resolve();

  constructor(options: JournalOptions) {
    assert(options.key.length === 32, 'the journal key must be 32 bytes');
    this.#options = options;
  }

  async load(): Promise<{
    readonly checkpoint?: Checkpoint;
    readonly records: readonly LogRecord[];
  }> {
    assert(!this.#loaded, 'the journal is already loaded');
    this.#loaded = true;
    const { dir, key, generation } = this.#options;
    await mkdir(dir, { recursive: true, mode: 0o700 });
    try {
      const checkpoint = await readCheckpoint({ file: this.#checkpointFile(), key, generation });
      this.#lastSeq = checkpoint?.seq;
      const records = await this.#loadSegments();
      return checkpoint === undefined ? { records } : { checkpoint, records };
    } catch (error) {
      throw error instanceof JournalError
        ? new JournalError(`${error.message}; ${advice(dir)}`)
        : error;
    }
  }

  /** Buffers a record for the next flush. Throws `JournalError` if the buffer is full or the record is out of sequence. */
  append(record: LogRecord): void {
    assert(this.#loaded && !this.#closed, 'the journal is not open');
    if (this.#lastSeq !== undefined && record.seq !== this.#lastSeq + 1)
      throw new JournalError(`record ${record.seq} does not follow ${this.#lastSeq}`);
    if (this.#bufferBytes + recordBytes(record) > limits.journalBufferBytesMax)
      throw new JournalError('the journal write buffer is full: the disk is too slow');
    this.#lastSeq = record.seq;
    this.#buffer.push(record);
    this.#bufferBytes += recordBytes(record);
  }

  /** Writes the buffered records to disk. Rejects if the disk fails; the records stay buffered, and the next flush retries. */
  flush(): Promise<void> {
    return this.#enqueue(() => this.#writeBuffer());
  }

  /** Writes a new checkpoint, and removes the segments whose records it covers. */
  checkpoint(checkpoint: Checkpoint): Promise<void> {
    return this.#enqueue(async () => {
      // records after the checkpoint begin a new file, so that the old ones can be removed
      await this.#writeBuffer();
      await this.#endSegment();
      const { key, generation } = this.#options;
      await writeCheckpoint({ file: this.#checkpointFile(), key, generation }, checkpoint);
      if (this.#lastSeq === undefined || checkpoint.seq > this.#lastSeq)
        this.#lastSeq = checkpoint.seq;
      await this.#dropSegments(checkpoint.seq);
    });
  }

  close(): Promise<void> {
    this.#closed = true;
    return this.#enqueue(async () => {
      await this.#writeBuffer();
      await this.#endSegment();
    });
  }

  #enqueue(work: () => Promise<void>): Promise<void> {
    const done = this.#queue.then(work);
    this.#queue = done.catch(() => {});
    return done;
  }

  /** Writes the buffered records frame by frame. After a failure, the unwritten ones return to the front of the buffer. */
  async #writeBuffer(): Promise<void> {
    const records = this.#buffer;
    this.#buffer = [];
    let written = 0;
    try {
      for (const frame of inFrames(records, frameBytes)) {
        await this.#writeFrame(frame);
        written += frame.length;
      }
    } catch (error) {
      // The file may end in half a frame, so the remaining records go into a new file. Files without any whole frame are removed.
      await this.#endSegment().catch(() => {});
      await this.#dropSegments(0).catch(() => {});
      throw new JournalError(`the journal cannot be written: ${(error as Error).message}`, {
        cause: error,
      });
    } finally {
      this.#buffer = [...records.slice(written), ...this.#buffer];
      this.#bufferBytes = this.#buffer.reduce((sum, record) => sum + recordBytes(record), 0);
    }
  }

  async #writeFrame(records: readonly LogRecord[]): Promise<void> {
    if (this.#writer !== undefined && this.#writer.bytes > limits.journalSegmentBytesMax)
      await this.#endSegment();
    const isNew = this.#writer === undefined;
    this.#writer ??= await this.#beginSegment();
    await this.#writer.write(encodeRecords(records));
    await this.#writer.sync();
    if (isNew) await syncDir(this.#options.dir);
    const segment = this.#segments.at(-1);
    assert(segment, 'the journal has no open segment');
    segment.lastSeq = records.at(-1)?.seq ?? segment.lastSeq;
  }

  async #beginSegment(): Promise<FrameWriter> {
    const { dir, key, generation } = this.#options;
    const number = String(this.#nextSegmentNumber++).padStart(10, '0');
    const file = join(dir, `segment-${number}`);
    const writer = await FrameWriter.create({ file, kind: 'segment', key, generation });
    this.#segments.push({ file, lastSeq: 0 });
    return writer;
  }

  async #endSegment(): Promise<void> {
    const writer = this.#writer;
    this.#writer = undefined;
    await writer?.close();
  }

  /** Removes the segment files that have no records after `seq`. */
  async #dropSegments(seq: number): Promise<void> {
    for (const { file } of this.#segments.filter(({ lastSeq }) => lastSeq <= seq))
      await rm(file, { force: true });
    this.#segments = this.#segments.filter(({ lastSeq }) => lastSeq > seq);
  }

  async #loadSegments(): Promise<readonly LogRecord[]> {
    const { dir, key, generation } = this.#options;
    const names = (await readdir(dir)).filter((name) => segmentName.test(name)).sort();
    const records: LogRecord[] = [];
    for (const name of names) {
      this.#nextSegmentNumber = Number(segmentName.exec(name)?.[1]) + 1;
      const segment = { file: join(dir, name), lastSeq: 0 };
      this.#segments.push(segment);
      const frames = readFrames({ file: segment.file, kind: 'segment', key, generation });
      for await (const frame of frames)
        for (const record of decodeRecords(frame, segment.file)) {
          segment.lastSeq = record.seq;
          this.#loadRecord(record, segment.file, records);
        }
    }
    return records;
  }

  /** Adds a record to `records` unless it is already covered. Throws on a gap, which means that records were lost. */
  #loadRecord(record: LogRecord, file: string, records: LogRecord[]): void {
    if (this.#lastSeq !== undefined && record.seq <= this.#lastSeq) return;
    if (this.#lastSeq !== undefined && record.seq !== this.#lastSeq + 1)
      throw new JournalError(
        `records ${this.#lastSeq + 1} to ${record.seq - 1} are missing before ${file}`,
      );
    this.#lastSeq = record.seq;
    records.push(record);
  }

  #checkpointFile(): string {
    return join(this.#options.dir, 'checkpoint');
  }
}

const advice = (dir: string): string =>
  `move ${dir} elsewhere and restart the daemon to recover from the state log or another manager; if neither has the complete state, restore a backup`;
