import { decodeEntry, hashOf, type LogEntry } from '../../../bus/log-entry.ts';
import {
  type Checkpoint,
  type Journal,
  JournalError,
  type LogRecord,
  type StateLog,
} from '../../../bus/ports.ts';
import { assert } from '../../../domain/common/assert.ts';
import { limits } from '../../../domain/common/limits.ts';
import type { Applied } from '../../../domain/store/changes.ts';
import { LogWeight } from '../../../domain/store/log-weight.ts';
import { Store } from '../../../domain/store/store.ts';
import type { View } from '../../../domain/store/view.ts';
import type { Clock } from '../../../lib/clock.ts';
import { decodeCheckpoint, encodeCheckpoint } from './checkpoint.ts';
import { JournalWriter } from './journal-writer.ts';
import { type LeftOut, sanitizedChange, sanitizedObjects } from './sanitize.ts';

/** The log lacks records that this replica has applied, or has different records. An operator must decide which of the two is valid. */
export class LogContradiction extends Error {
  override readonly name = 'LogContradiction';
}

/** Receives every transaction, in log order, after it is in the store. */
export type Watcher = (applied: readonly Applied[], entry: LogEntry) => void;

/** Receives a transaction together with the state after it. */
export type RecordListener = (applied: readonly Applied[], entry: LogEntry, view: View) => void;

/** The records at the end of a journal that `onRecent` receives span this time, ms. */
const recentMs = 10_000;

/**
 * This manager's copy of the cluster's state: the log up to `store.index`. It changes only by records of the log in their order; each
 * must carry the hash of the one before (docs/internals/state-log.md).
 */
export class Replica {
  readonly #journal: JournalWriter;
  readonly #watchers = new Set<Watcher>();
  #store: Store;
  #hash = '';
  #epoch = 0;
  #at = 0;
  #leader = '';
  readonly #leftOut: LeftOut;
  /** Tracks the records since the last checkpoint, to decide when the next one is due and how many records stay in the log. */
  readonly #weight: LogWeight;
  #compacting = false;
  /** The last record that is safe on the journal's disk. */
  #persistedIndex = 0;

  private constructor(journal: Journal, checkpointEvery: number, leftOut: LeftOut) {
    this.#journal = new JournalWriter(journal);
    this.#leftOut = leftOut;
    this.#store = new Store();
    this.#weight = new LogWeight(checkpointEvery);
  }

  /**
   * Rebuilds the copy from the journal alone; `catchUp` brings it to the log's end.
   * @param checkpointEvery records applied between two checkpoints
   * @param leftOut receives the names of unreadable fields, which are left out
   * @param onRecent receives the journal's last records, whose effects a crash may have prevented, and all later ones
   */
  static async open(
    journal: Journal,
    checkpointEvery: number = limits.checkpointEveryRecords,
    leftOut: LeftOut = () => undefined,
    onRecent?: RecordListener,
  ): Promise<Replica> {
    const { checkpoint, records } = await journal.load();
    const replica = new Replica(journal, checkpointEvery, leftOut);
    if (checkpoint !== undefined) {
      const state = decodeCheckpoint(checkpoint.data);
      replica.#store = Store.load(checkpoint.seq, sanitizedObjects(state.objects, leftOut));
      replica.#hash = checkpoint.hash;
      replica.#epoch = state.epoch;
      replica.#at = state.at;
      replica.#leader = state.leader;
      replica.#weight.begin(checkpoint.data.byteLength);
    }
    replica.#load(records, onRecent);
    if (onRecent) replica.watch((applied, entry) => onRecent(applied, entry, replica.store));
    replica.#persistedIndex = replica.#store.index;
    return replica;
  }

  get store(): Store {
    return this.#store;
  }
  get epoch(): number {
    return this.#epoch;
  }
  /** Returns the hash of the last record, which the next one must carry. */
  get hash(): string {
    return this.#hash;
  }
  get at(): number {
    return this.#at;
  }

  /** Returns the index of the last record that is safe on the journal's disk. */
  get persistedIndex(): number {
    return this.#persistedIndex;
  }

  watch(watcher: Watcher): () => void {
    this.#watchers.add(watcher);
    return () => this.#watchers.delete(watcher);
  }

  /** Applies the next record of the log. Known records are skipped, and a gap fails an assertion. */
  accept(record: LogRecord): void {
    if (record.seq <= this.#store.index) return;
    this.commit(record, decodeEntry(record.data));
  }

  /** Applies a record that is already decoded, as on the leader. The journal is written before the watchers run, as a watcher may throw. */
  commit(record: LogRecord, entry: LogEntry): void {
    const applied = this.#apply(record, entry);
    this.#journal.append(record);
    for (const watcher of this.#watchers) watcher(applied, entry);
  }

  /** Resolves with true as soon as this copy has the record `index`, with false after `limitMs`. */
  reached(index: number, clock: Clock, limitMs: number): Promise<boolean> {
    return waitForState(this, () => this.#store.index >= index, clock, limitMs);
  }

  /**
   * Applies records that were read from the log. A record that contradicts this replica is read again from the stream's leader. Returns
   * false if that leader does not respond, or if `isOver`. Rejects with `LogContradiction` if that leader's record is a contradiction too.
   */
  async acceptFrom(
    stateLog: StateLog,
    records: readonly LogRecord[],
    isOver: () => boolean,
  ): Promise<boolean> {
    for (const record of records)
      try {
        this.accept(record);
      } catch (error) {
        if (!(error instanceof LogContradiction)) throw error;
        // without a reply nothing is proved: the record is read again
        const confirmed = await stateLog.confirm(record.seq).catch(() => undefined);
        if (isOver() || confirmed === undefined) return false;
        this.accept(confirmed);
      }
    return true;
  }

  /** Reads the log to its present end. Rejects when it is unreachable, with `LogContradiction`, and when `scope` ends. */
  async catchUp(stateLog: StateLog, scope?: AbortSignal): Promise<void> {
    const before = this.#store.index;
    const { last } = await stateLog.bounds();
    scope?.throwIfAborted();
    if (before > last)
      throw new LogContradiction(
        `this manager has applied record ${before}, and the log ends at ${last}`,
      );
    while (this.#store.index < last) {
      const records = await stateLog.read(this.#store.index + 1, limits.logReadRecordsMax);
      scope?.throwIfAborted();
      // An empty read proves no contradiction, because this server's copy of the log may lag behind the server that reported `last`.
      if (records.length === 0 && this.#store.index < last)
        throw new Error(`the log does not answer with record ${this.#store.index + 1} of ${last}`);
      const taken = await this.acceptFrom(stateLog, records, () => scope?.aborted === true);
      scope?.throwIfAborted();
      if (!taken)
        throw new Error('a record does not match, and the leader of the log does not send its own');
    }
  }

  /** Syncs the journal. Rejects when the disk fails; the next flush tries again. */
  async flush(): Promise<void> {
    // A journal that is behind has stopped taking records, so syncing it persists no new ones.
    const seq = this.#journal.isBehind ? this.#persistedIndex : this.#store.index;
    await this.#journal.flush();
    this.#persistedIndex = Math.max(this.#persistedIndex, seq);
  }

  /** Returns a checkpoint of this copy, to begin another journal with. */
  snapshot(): Checkpoint {
    const { index: seq } = this.#store;
    const data = encodeCheckpoint({
      epoch: this.#epoch,
      at: this.#at,
      leader: this.#leader,
      objects: this.#store.dump(),
    });
    return { seq, hash: this.#hash, data };
  }

  /**
   * Writes a checkpoint if enough records follow the last checkpoint, or if the journal lacks records. Then purges the log's old records.
   * The log keeps the records from the checkpoint or from `needed` on, whichever is earlier, and a tail of records before that.
   * @param needed returns the first record that other managers still need; called when the checkpoint is on the disk
   */
  async compact(stateLog: StateLog, needed: () => number): Promise<void> {
    if (this.#compacting || !(this.#weight.isDue || this.#journal.isBehind)) return;
    this.#compacting = true;
    const checkpoint = this.snapshot();
    const { seq } = checkpoint;
    this.#weight.begin(checkpoint.data.byteLength);
    const tail = this.#weight.tailRecords;
    try {
      await this.#journal.checkpoint(checkpoint);
      this.#persistedIndex = Math.max(this.#persistedIndex, seq);
      const end = Math.min(seq, needed()) - tail;
      if (end > 0) await stateLog.purge(end);
    } finally {
      this.#compacting = false;
    }
  }

  /** Replays the journal's records, and passes those of its last `recentMs` to `onRecent`. */
  #load(records: readonly LogRecord[], onRecent?: RecordListener): void {
    const last = records.at(-1);
    const since = last ? decodeEntry(last.data).at - recentMs : 0;
    let isRecent = false;
    try {
      for (const record of records) {
        const entry = decodeEntry(record.data);
        const applied = this.#apply(record, entry);
        isRecent ||= entry.at >= since;
        if (isRecent) onRecent?.(applied, entry, this.#store);
      }
    } catch (error) {
      if (!(error instanceof LogContradiction)) throw error;
      throw new JournalError(`the journal does not fit together: ${error.message}`);
    }
  }

  #apply(record: LogRecord, entry: LogEntry): readonly Applied[] {
    assert(record.seq === this.#store.index + 1, `record ${record.seq} after ${this.#store.index}`);
    if (entry.prev !== this.#hash)
      throw new LogContradiction(
        `record ${record.seq} of the log does not follow record ${this.#store.index} on this manager`,
      );
    assert(entry.epoch >= this.#epoch, `record ${record.seq} is of a deposed leader`);
    assert(
      entry.epoch > this.#epoch || entry.leader === this.#leader,
      `record ${record.seq}: two leaders of epoch ${entry.epoch}`,
    );
    const changes = entry.changes.map((change) => sanitizedChange(change, this.#leftOut));
    const applied = this.#store.apply({ index: record.seq, at: entry.at, changes });
    this.#hash = hashOf(record.data);
    this.#at = entry.at;
    this.#epoch = entry.epoch;
    this.#leader = entry.leader;
    this.#weight.add(record.data.byteLength);
    return applied;
  }
}

/** Resolves with true as soon as the state meets a condition, with false after `limitMs`. */
export function waitForState(
  replica: Pick<Replica, 'watch'>,
  isMet: () => boolean,
  clock: Clock,
  limitMs: number,
): Promise<boolean> {
  if (isMet()) return Promise.resolve(true);
  return new Promise((resolve) => {
    const end = (met: boolean): void => {
      off();
      clock.clearTimeout(timer);
      resolve(met);
    };
    const off = replica.watch(() => {
      if (isMet()) end(true);
    });
    const timer = clock.setTimeout(() => end(false), limitMs);
  });
}

export interface OnLogPorts {
  readonly clock: Clock;
  readonly stateLog: Pick<StateLog, 'confirm'>;
  readonly replica: Pick<Replica, 'reached'>;
  readonly read: () => Promise<View>;
}

/** How long this manager may lag behind another one, ms. */
const lagTimeoutMs = 1_000;

/** The result of comparing another manager's journal with the log. */
export type JournalCheck = 'agrees' | 'unknown' | { readonly contradiction: string };

/**
 * Checks whether another manager's journal, which ends with this record, agrees with the log.
 * Resolves with `unknown` if there is no leader or the record was purged. Never rejects.
 */
export async function isOnLog(
  { clock, stateLog, replica, read }: OnLogPorts,
  seq: number,
  hash: string,
): Promise<JournalCheck> {
  try {
    const { index } = await read();
    const hasRecord = seq <= index || (await replica.reached(seq, clock, lagTimeoutMs));
    if (!hasRecord)
      return {
        contradiction: `this manager has applied record ${seq}, and the log ends at ${index}`,
      };
    const record = seq === 0 ? undefined : await stateLog.confirm(seq);
    if (record === undefined) return seq === 0 ? 'agrees' : 'unknown';
    return hashOf(record.data) === hash
      ? 'agrees'
      : { contradiction: `record ${seq} of the log is another one than this manager knows` };
  } catch {
    return 'unknown';
  }
}
