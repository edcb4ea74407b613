import type { Archive, ArchivePage } from '../bus/ports.ts';
import {
  isAfter,
  isKnownFrom,
  type PlacedChange,
  type RecordPlace,
  recordPlaceOf,
} from '../domain/common/record-place.ts';

/** A simulated manager's event history, in memory. It outlives the manager's process. */
export class MemoryArchive<T extends PlacedChange> implements Archive<T> {
  readonly #itemsMax: number;
  #items: T[] = [];
  /** The archive has all items after this record, up to `#upTo`. */
  #from = 0;
  #upTo = 0;

  constructor(itemsMax = 100_000) {
    this.#itemsMax = itemsMax;
  }

  /** Opens the archive for a manager whose state is at record `index`. Later items are dropped; after a gap, all of them are. */
  open(index: number): this {
    this.#items = index > this.#upTo ? [] : this.#items.filter((item) => item.index <= index);
    this.#from = index > this.#upTo ? index : Math.min(this.#from, index);
    this.#upTo = index;
    return this;
  }

  add(items: readonly T[], index: number): void {
    for (const item of items) this.#items.push(item);
    this.#upTo = index;
    const dropped = this.#items.splice(0, this.#items.length - this.#itemsMax);
    this.#from = dropped.at(-1)?.index ?? this.#from;
  }

  /** Returns the log position from which the items at or after this time are read. */
  placeAt(ms: number): RecordPlace {
    return { after: this.#items.findLast(({ at }) => at < ms)?.index ?? 0 };
  }

  /**
   * Returns up to `max` items after a position, or undefined if the position is at or beyond the archive's end. If items after it were
   * dropped, the page is empty, has `isWhole: false`, and points to where the archive begins.
   */
  async read(from: RecordPlace, max: number): Promise<ArchivePage<T> | undefined> {
    if (!isKnownFrom(this.#from, from))
      return { items: [], next: { after: this.#from }, isWhole: false };
    if (isKnownFrom(this.#upTo, from)) return undefined;
    const later = this.#items.filter((item) => isAfter(item, from));
    const last = later.length > max ? later[max - 1] : undefined;
    const next = last === undefined ? { after: this.#upTo } : recordPlaceOf(last);
    return { items: later.slice(0, max), next, isWhole: true };
  }
}
