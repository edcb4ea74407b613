/** A token bucket's rate, tokens per second, and its capacity. */
export interface Bucket {
  readonly burst: number;
  readonly perS: number;
}

/** Returns how many tokens a bucket holds `ms` milliseconds after it held `level`. */
export const refilled = (level: number, { burst, perS }: Bucket, ms: number): number =>
  Math.min(burst, level + (ms / 1_000) * perS);

/** A token bucket that is full at first. Callers pass the time, ms, which must not go back. */
export class TokenBucket {
  readonly #bucket: Bucket;
  #level: number;
  #at: number;

  constructor(bucket: Bucket, nowMs: number) {
    this.#bucket = bucket;
    this.#level = bucket.burst;
    this.#at = nowMs;
  }

  has(amount: number, nowMs: number): boolean {
    this.#fill(nowMs);
    return this.#level >= amount;
  }

  /** Takes tokens, or returns false if there are not enough. */
  take(amount: number, nowMs: number): boolean {
    const hasEnough = this.has(amount, nowMs);
    if (hasEnough) this.#level -= amount;
    return hasEnough;
  }

  /** Takes tokens that were already used. Returns false if the bucket is empty afterwards. */
  spend(amount: number, nowMs: number): boolean {
    this.#fill(nowMs);
    this.#level = Math.max(0, this.#level - amount);
    return this.#level > 0;
  }

  #fill(nowMs: number): void {
    this.#level = refilled(this.#level, this.#bucket, nowMs - this.#at);
    this.#at = nowMs;
  }
}
