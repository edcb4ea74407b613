import { rowKey, type TableRow } from '../../model/network-rows.ts';

/** Number of buckets, each with a digest, by which two sides find the rows to exchange. */
export const bucketsOfTable = 256;
/** Digests are whole numbers below this, so that sums of two are exact. */
const modulus = 2 ** 48;

/**
 * Summarizes a table by the sums of its rows' digests, so that updating one row costs O(1). It distinguishes states of one table, and
 * does not protect against forgery.
 */
export class TableDigest {
  /** Digests of rows, by bucket and key. */
  readonly #buckets: (Map<string, number> | undefined)[] = [];
  readonly #sums: number[] = Array<number>(bucketsOfTable).fill(0);
  #total = 0;

  get total(): number {
    return this.#total;
  }
  get sums(): readonly number[] {
    return this.#sums;
  }

  has(key: string): boolean {
    return this.#buckets[bucketOf(key)]?.has(key) === true;
  }

  keysIn(bucket: number): Iterable<string> {
    return this.#buckets[bucket]?.keys() ?? [];
  }

  /** Adds or replaces a row. Returns whether the table changed. */
  put(row: TableRow): boolean {
    return this.#set(rowKey(row), textDigest(JSON.stringify(row)));
  }

  /** Removes a row. Returns whether the table changed. */
  remove(key: string): boolean {
    return this.#set(key, undefined);
  }

  #set(key: string, digest: number | undefined): boolean {
    const bucket = bucketOf(key);
    const rows = (this.#buckets[bucket] ??= new Map());
    const before = rows.get(key);
    if (before === digest) return false;
    if (digest === undefined) rows.delete(key);
    else rows.set(key, digest);
    // Adding the modulus keeps the difference positive, because `%` would keep a negative sign.
    const added = modulus + (digest ?? 0) - (before ?? 0);
    this.#sums[bucket] = ((this.#sums[bucket] ?? 0) + added) % modulus;
    this.#total = (this.#total + added) % modulus;
    return true;
  }
}

const bucketOf = (key: string): number => textDigest(key) % bucketsOfTable;

const { imul } = Math;

/** Returns a 48-bit hash of the text. The algorithm is cyrb53 (bryc, public domain), which is fast without a library and spreads well. */
export function textDigest(text: string): number {
  let a = 0xdeadbeef;
  let b = 0x41c6ce57;
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i);
    a = imul(a ^ code, 2_654_435_761);
    b = imul(b ^ code, 1_597_334_677);
  }
  a = imul(a ^ (a >>> 16), 2_246_822_507) ^ imul(b ^ (b >>> 13), 3_266_489_909);
  b = imul(b ^ (b >>> 16), 2_246_822_507) ^ imul(a ^ (a >>> 13), 3_266_489_909);
  return (b & 0xffff) * 2 ** 32 + (a >>> 0);
}
