import {
  budgetParts,
  isMeasurementDue,
} from '../../domain/orchestration/volume-placement/size-budget.ts';
import { Queue, within } from '../../lib/async.ts';
import type { Clock } from '../../lib/clock.ts';

/** What a node sees of a volume without reading its files. */
export interface VolumeState {
  readonly name: string;
  readonly dir: string;
  readonly dataId: string | undefined;
  /** Where a tracked directory's path leads, if it has a symbolic link. */
  readonly realPath: string | undefined;
  /** Changes when an entry of the top directory is added, renamed or removed. */
  readonly stamp: string;
}

type Size = number | 'unknown';

interface Entry {
  state: VolumeState;
  size: Size;
  /** When the last measurement began. */
  at: number;
  /** Infinite while a measurement waits or runs. */
  tookMs: number;
  isOutdated: boolean;
  requestedAt: number;
}

/** A volume on which no report was requested for this long is forgotten, ms. */
const cacheTtlMs = 3_600_000;

/** Caches the sizes of a node's volumes, and measures them one at a time, by the rules in `domain/orchestration/volume-placement/size-budget.ts`. */
export class VolumeSizes {
  readonly #clock: Pick<Clock, 'now'>;
  readonly #diskUsage: (dir: string) => Promise<number>;
  readonly #entries = new Map<string, Entry>();
  readonly #measuring = new Queue();
  /** The number of volumes that share the time budget for measuring. The more there are, the less often each one is measured. */
  #budgetShares = 0;

  constructor(clock: Pick<Clock, 'now'>, diskUsage: (dir: string) => Promise<number>) {
    this.#clock = clock;
    this.#diskUsage = diskUsage;
  }

  /** Marks the volumes that containers have used since the last call. Call it before each series of `sizeOf`. */
  noteUse(wasUsed: (state: VolumeState) => boolean): void {
    const now = this.#clock.now();
    for (const [name, entry] of this.#entries)
      if (now > entry.requestedAt + cacheTtlMs) this.#entries.delete(name);
      else entry.isOutdated ||= wasUsed(entry.state);
    this.#budgetShares = budgetParts([...this.#entries.values()], now);
  }

  /** Drops a volume's cached size, so that the next `sizeOf` measures it at once and never returns the former size. */
  forget(name: string): void {
    this.#entries.delete(name);
  }

  /**
   * Resolves with a volume's size. That is the last known one if no measurement is due, or if the measurement has not finished by the
   * deadline.
   */
  async sizeOf(state: VolumeState, deadline: AbortSignal): Promise<Size> {
    const now = this.#clock.now();
    const entry = this.#entryFor(state, now);
    if (isMeasurementDue(entry, this.#budgetShares, now))
      await within(deadline, this.#measure(entry)).catch(() => undefined);
    return entry.size;
  }

  #entryFor(state: VolumeState, now: number): Entry {
    const known = this.#entries.get(state.name);
    const isSameData = known !== undefined && known.state.dataId === state.dataId;
    const entry: Entry = isSameData
      ? known
      : { state, size: 'unknown', at: now, tookMs: 0, isOutdated: true, requestedAt: now };
    entry.isOutdated ||= entry.state.stamp !== state.stamp;
    entry.state = state;
    entry.requestedAt = now;
    this.#entries.set(state.name, entry);
    return entry;
  }

  #measure(entry: Entry): Promise<void> {
    entry.tookMs = Number.POSITIVE_INFINITY;
    return this.#measuring.run(async () => {
      // cleared first, so that a use during the measurement marks it again
      entry.isOutdated = false;
      entry.at = this.#clock.now();
      entry.size = await this.#diskUsage(entry.state.dir).catch(() => 'unknown' as const);
      entry.tookMs = this.#clock.now() - entry.at;
      if (entry.size === 'unknown') entry.isOutdated = true;
    });
  }
}
