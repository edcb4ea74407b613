import { limits } from '../../common/limits.ts';
import type { NodeDescription } from '../../model/objects.ts';
import { sameJson } from '../../common/same-data.ts';
import { TokenBucket } from '../../common/bucket.ts';

const bucket = {
  burst: limits.descriptionChangeBytesBurst,
  perS: limits.descriptionChangeBytesPerS,
};

/** One node's allowance for description changes. */
interface Allowance {
  readonly bytes: TokenBucket;
  /** The newest delayed description. */
  waiting?: NodeDescription;
}

interface PacedDescription {
  readonly description: NodeDescription;
  /** Whether a delay begins with this call. It is false if the description is accepted, or if an earlier one was already waiting. */
  readonly held: boolean;
}

const lengthOf = (description: NodeDescription): number => JSON.stringify(description).length;
const costOf = (bytes: number): number => Math.max(limits.descriptionChangeBytesMin, bytes);

/**
 * Limits how much of the nodes' descriptions goes into the log, since each change is written to the disks of all managers. Each node
 * has a token bucket of bytes. A change beyond it waits, and a later one replaces it. Callers pass the time, ms, which must not
 * go back.
 */
export class DescriptionPace {
  readonly #allowances = new Map<string, Allowance>();

  /** Returns the description to commit: `reported`, or the stored one (`known`) if the change must wait. */
  take(
    nodeId: string,
    reported: NodeDescription,
    known: NodeDescription | undefined,
    now: number,
  ): PacedDescription {
    const isChange = known !== undefined && !sameJson(reported, known);
    if (isChange && !this.pay(nodeId, lengthOf(reported), now))
      return this.hold(nodeId, reported, known, now);
    return this.#accept(nodeId, reported);
  }

  /** Delays a changed description, whatever the node's allowance is, and returns the one to commit meanwhile. */
  hold(
    nodeId: string,
    reported: NodeDescription,
    known: NodeDescription | undefined,
    now: number,
  ): PacedDescription {
    if (known === undefined || sameJson(reported, known)) return this.#accept(nodeId, reported);
    const allowance = this.#allowanceOf(nodeId, now);
    const held = allowance.waiting === undefined;
    allowance.waiting = reported;
    return { description: known, held };
  }

  #accept(nodeId: string, description: NodeDescription): PacedDescription {
    delete this.#allowances.get(nodeId)?.waiting;
    return { description, held: false };
  }

  /** Charges a change of this size to the node's token bucket. Returns false if the bucket does not have enough. */
  pay(nodeId: string, bytes: number, now: number): boolean {
    return this.#allowanceOf(nodeId, now).bytes.take(costOf(bytes), now);
  }

  /** Returns the delayed description if it may be committed now. */
  due(nodeId: string, now: number): NodeDescription | undefined {
    const allowance = this.#allowances.get(nodeId);
    if (allowance?.waiting === undefined) return undefined;
    return allowance.bytes.has(costOf(lengthOf(allowance.waiting)), now)
      ? allowance.waiting
      : undefined;
  }

  forget(nodeId: string): void {
    this.#allowances.delete(nodeId);
  }

  #allowanceOf(nodeId: string, now: number): Allowance {
    return this.#allowances.getOrInsertComputed(nodeId, () => ({
      bytes: new TokenBucket(bucket, now),
    }));
  }
}
