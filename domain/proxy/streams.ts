/**
 * Distinguishes a stopping task's endless connections (WebSockets, event streams) from its requests.
 * A drain waits only for requests, because waiting for a stream would just delay the task's successor.
 */

/** A proxy's connection, as the task's kernel sees it. */
export interface Connection {
  /** `ADDRESS:PORT`. */
  readonly peer: string;
  readonly port: number;
  /** The task has responded with "101 Switching Protocols". */
  readonly isUpgraded: boolean;
  readonly sentBytes: number;
  /** Bytes that the proxy has not taken yet. */
  readonly queuedBytes: number;
  /** The time since the last data in each direction, ms. */
  readonly sentAgoMs: number;
  readonly receivedAgoMs: number;
}

/** Probes come from a proxy's address too, but from ports that the kernel of a container never chooses. */
export const probePorts = [61_000, 65_536] as const;

export const isProbe = ({ peer }: Connection): boolean =>
  Number(peer.split(':')[1]) >= probePorts[0];

/** Events arrive more slowly than this, and downloads faster. It is measured over at least `spanMs`. */
const trickle = { bytesPerMs: 16, spanMs: 1_000 } as const;

const keyOf = ({ peer, port }: Connection): string => `${peer} ${port}`;

/** Follows the connections of one task through its drain. */
export class StreamSorter {
  readonly #limitMs: number;
  #first = new Map<string, { readonly at: number; readonly sentBytes: number }>();

  constructor(limitMs: number) {
    this.#limitMs = limitMs;
  }

  /**
   * Returns the connections that are streams, for which the drain need not wait.
   * @param isOver Whether the drain has reached its time limit.
   */
  streamsIn(all: readonly Connection[], now: number, isOver: boolean): readonly Connection[] {
    const firstOf = (one: Connection) =>
      this.#first.get(keyOf(one)) ?? { at: now, sentBytes: one.sentBytes };
    this.#first = new Map(all.map((one) => [keyOf(one), firstOf(one)]));
    return all.filter((one) => {
      if (one.isUpgraded) return true;
      const { at, sentBytes } = firstOf(one);
      const [spanMs, sent] = [now - at, one.sentBytes - sentBytes];
      const isSlow = one.queuedBytes === 0 && sent <= spanMs * trickle.bytesPerMs;
      if (spanMs < trickle.spanMs || !isSlow) return false;
      // A slow connection is a stream if the task has sent last, and the request is at least as old as the drain limit. Until then, it
      // may be a response that ends soon. Equal times may also mean a new request on a reused connection, so they count only at the end.
      const { sentAgoMs, receivedAgoMs } = one;
      if (isOver) return one.sentBytes > 0 && sentAgoMs <= receivedAgoMs;
      return sentAgoMs < receivedAgoMs && receivedAgoMs >= this.#limitMs;
    });
  }
}
