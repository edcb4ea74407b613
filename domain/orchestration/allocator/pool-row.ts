import type { NumberPool, UniqueNumbers } from './number-pool.ts';

/** Several pools as one: numbers come from the first one that has any left. */
export class PoolRow implements UniqueNumbers {
  readonly #pools: readonly NumberPool[];

  constructor(pools: readonly NumberPool[]) {
    this.#pools = pools;
  }

  has(number: number): boolean {
    return this.#poolContaining(number) !== undefined;
  }
  take(number: number): void {
    this.#poolContaining(number)?.take(number);
  }
  skip(number: number): void {
    this.#poolContaining(number)?.skip(number);
  }
  giveBack(number: number): void {
    this.#poolContaining(number)?.giveBack(number);
  }

  freeCount(drawn: ReadonlySet<number>): number {
    return this.#pools.reduce((sum, pool) => sum + pool.freeCount(drawnFrom(pool, drawn)), 0);
  }
  isFree(number: number, drawn: ReadonlySet<number>): boolean {
    return this.#poolContaining(number)?.isFree(number, drawn) === true;
  }

  find(drawn: ReadonlySet<number>): number | undefined {
    for (const pool of this.#pools) {
      const number = pool.find(drawnFrom(pool, drawn));
      if (number !== undefined) return number;
    }
    return undefined;
  }

  #poolContaining(number: number): NumberPool | undefined {
    return this.#pools.find((pool) => pool.has(number));
  }
}

const drawnFrom = (pool: NumberPool, drawn: ReadonlySet<number>): ReadonlySet<number> =>
  new Set([...drawn].filter((number) => pool.has(number)));
