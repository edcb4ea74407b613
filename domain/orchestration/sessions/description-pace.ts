import { limits } from '../../common/limits.ts';
import { entryIn } from '../../common/maps.ts';
import type { NodeDescription } from '../../model/objects.ts';
import { sameJson } from '../../common/same-data.ts';
import { TokenBucket } from '../../common/bucket.ts';

const bucket = {
  burst: limits.descriptionChangeBytesBurst,
  perS: limits.descriptionChangeBytesPerS,
};

/** One node's allowance for description changes. */
interface Purse {
  readonly bytes: TokenBucket;
  /** The newest delayed description. */
  waiting?: NodeDescription;
}

interface Taken {
  readonly description: NodeDescription;
  /** Whether this is the node's first delayed description. */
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
  readonly #purses = new Map<string, Purse>();

  /** Returns the description to commit: `reported`, or the stored one (`known`) if the change must wait. */
  take(
    nodeId: string,
    said: NodeDescription,
    known: NodeDescription | undefined,
    now: number,
  ): Taken {
    const isChange = known !== undefined && !sameJson(said, known);
    if (isChange && !this.pay(nodeId, lengthOf(said), now))
      return this.hold(nodeId, said, known, now);
    return this.#taken(nodeId, said);
  }

  /** Delays a changed description, whatever the node's allowance is, and returns the one to commit meanwhile. */
  hold(
    nodeId: string,
    said: NodeDescription,
    known: NodeDescription | undefined,
    now: number,
  ): Taken {
    if (known === undefined || sameJson(said, known)) return this.#taken(nodeId, said);
    const purse = this.#purse(nodeId, now);
    const held = purse.waiting === undefined;
    purse.waiting = said;
    return { description: known, held };
  }

  #taken(nodeId: string, description: NodeDescription): Taken {
    delete this.#purses.get(nodeId)?.waiting;
    return { description, held: false };
  }

  /** Takes bytes for another change; returns false if there are not enough. */
  pay(nodeId: string, bytes: number, now: number): boolean {
    return this.#purse(nodeId, now).bytes.take(costOf(bytes), now);
  }

  /** Returns the delayed description if it may be committed now. */
  due(nodeId: string, now: number): NodeDescription | undefined {
    const purse = this.#purses.get(nodeId);
    if (purse?.waiting === undefined) return undefined;
    return purse.bytes.has(costOf(lengthOf(purse.waiting)), now) ? purse.waiting : undefined;
  }

  forget(nodeId: string): void {
    this.#purses.delete(nodeId);
  }

  #purse(nodeId: string, now: number): Purse {
    return entryIn(this.#purses, nodeId, () => ({ bytes: new TokenBucket(bucket, now) }));
  }
}
