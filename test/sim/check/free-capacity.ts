// The rule "no task waits for capacity that is free", for the combination test and the differential search. Its input is the containers
// on the servers and what the user has asked for, so it imports nothing of the product.

/** A server that works and accepts tasks. */
export interface Server {
  readonly id: string;
  /** Its memory, less the reservations of its containers. */
  readonly freeBytes: number;
}

/** The replicas of one service that have no container. */
export interface Shortage {
  readonly service: string;
  readonly count: number;
  /** The memory that each of them reserves. */
  readonly bytes: number;
  /** The servers that their placement rules allow. It is empty while they wait for something else. */
  readonly allowed: readonly string[];
  /** The servers that may have their data. */
  readonly homes: readonly string[];
}

/** Longer than a restart delay and a container's start, and shorter than the minute for which an update keeps what it frees. */
const waitLimitMs = 30_000;

/** Whether all replicas fit at the same time, whichever of its homes each of them has to wait for. */
function allFit(servers: readonly Server[], shortages: readonly Shortage[]): boolean {
  const free = new Map(servers.map(({ id, freeBytes }) => [id, freeBytes]));
  const take = (id: string, bytes: number): boolean => {
    const left = (free.get(id) ?? -Infinity) - bytes;
    if (left >= 0) free.set(id, left);
    return left >= 0;
  };
  const fits = ({ count, bytes, allowed, homes }: Shortage): boolean =>
    homes.length > 0
      ? homes.every((id) => allowed.includes(id) && take(id, count * bytes))
      : Array.from({ length: count }).every(() => allowed.some((id) => take(id, bytes)));
  return shortages.toSorted((a, b) => b.homes.length - a.homes.length).every(fits);
}

/**
 * Finds services that lack containers although the servers have the memory for them. It allows the two documented waits:
 *
 * 1. A replica that fits nowhere may keep its old reservation, so nothing is judged unless all missing replicas fit.
 * 2. What an update frees may be withheld from tasks that waited before it.
 */
export class FreeCapacity {
  #templates = '';
  #short: ReadonlySet<string> = new Set();
  #shortBeforeUpdate: ReadonlySet<string> = new Set();
  #fitsSince: ReadonlyMap<string, number> = new Map();

  /**
   * Returns the services that have waited for too long. Call it every few seconds.
   * @param templates a text that changes with each update or rollback of any service
   * @param servers empty while faults hide what is free
   */
  sample(
    now: number,
    templates: string,
    servers: readonly Server[],
    shortages: readonly Shortage[],
  ): readonly string[] {
    const short = new Set(shortages.map(({ service }) => service));
    const earlier = templates === this.#templates ? this.#shortBeforeUpdate : this.#short;
    this.#templates = templates;
    this.#short = short;
    this.#shortBeforeUpdate = new Set([...earlier].filter((service) => short.has(service)));
    const judged = (allFit(servers, shortages) ? shortages : []).filter(
      ({ service, bytes }) => bytes > 0 && !this.#shortBeforeUpdate.has(service),
    );
    this.#fitsSince = new Map(
      judged.map(({ service }) => [service, this.#fitsSince.get(service) ?? now]),
    );
    return [...this.#fitsSince].flatMap(([service, at]) => (now - at > waitLimitMs ? service : []));
  }
}
