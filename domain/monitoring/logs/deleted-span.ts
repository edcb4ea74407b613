/** A pause between two lines of a log, by the node's clock, ms. */
export interface Pause {
  /** The time of the line before it. */
  readonly after: number;
  readonly ms: number;
  /** The task could have filled a file meanwhile. */
  readonly fitsFile: boolean;
}

/** A pause is an outlier if it is this many times as long as the third longest. Two gaps may be equally long. */
const outlierFactor = 2;

/**
 * Lines that the engine still delivers although rotation has deleted their files. They cannot be read again, so only their pauses can
 * show a gap. A task's own pauses repeat, which is known only once the span has ended.
 */
export class DeletedSpan {
  /** The time of the oldest line that was stored when the span began, ms. */
  readonly until: number;
  /** The three longest pauses, the longer first. */
  #longest: readonly Pause[] = [];

  constructor(until: number) {
    this.until = until;
  }

  add(pause: Pause): void {
    this.#longest = [...this.#longest, pause].sort((a, b) => b.ms - a.ms).slice(0, 3);
  }

  /**
   * Returns the pause that probably is a gap.
   * @param isStillBehind Whether the lines after the span are deleted too, which means that the reader is slower than the task.
   */
  likelyGap(isStillBehind: boolean): Pause | undefined {
    const [first, , third] = this.#longest;
    if (!first?.fitsFile) return undefined;
    const isOutlier = first.ms > outlierFactor * (third?.ms ?? 0);
    return isOutlier || isStillBehind ? first : undefined;
  }
}
