import { isIn, type Range, sizeOf } from '../../common/ipv4.ts';

export type UniqueNumbers = Pick<
  NumberPool,
  'has' | 'take' | 'skip' | 'giveBack' | 'freeCount' | 'isFree' | 'find'
>;

/** Allocates unique numbers in turn: a released number is reused after all others. */
export class NumberPool {
  readonly #range: Range;
  readonly #reserved: ReadonlySet<number>;
  readonly #taken = new Set<number>();
  #next: number;

  /** @param reserved the numbers that are never allocated */
  constructor(range: Range, reserved: readonly number[] = []) {
    this.#range = range;
    this.#reserved = new Set(reserved.filter((number) => isIn(range, number)));
    this.#next = range.first;
  }

  /** Reports whether the number belongs to the pool. */
  has(number: number): boolean {
    return isIn(this.#range, number) && !this.#reserved.has(number);
  }

  take(number: number): void {
    if (!this.has(number)) return;
    this.#taken.add(number);
    this.skip(number);
  }

  /** Makes the next search start after this number, without marking it as taken. */
  skip(number: number): void {
    if (this.has(number)) this.#next = number + 1;
  }

  giveBack(number: number): void {
    this.#taken.delete(number);
  }

  /**
   * Returns how many numbers are free.
   * @param drawn numbers found before that are not taken yet
   */
  freeCount(drawn: ReadonlySet<number>): number {
    return Math.max(0, sizeOf(this.#range) - this.#reserved.size - this.#taken.size - drawn.size);
  }

  /** Reports whether the number is in the pool and neither taken nor among those already `drawn` by `find`. */
  isFree(number: number, drawn: ReadonlySet<number>): boolean {
    return this.has(number) && !this.#taken.has(number) && !drawn.has(number);
  }

  /** Finds a free number; returns undefined if there is none. */
  find(drawn: ReadonlySet<number>): number | undefined {
    if (this.freeCount(drawn) === 0) return undefined;
    for (;;) {
      const number = isIn(this.#range, this.#next) ? this.#next : this.#range.first;
      this.#next = number + 1;
      if (this.isFree(number, drawn)) return number;
    }
  }
}
