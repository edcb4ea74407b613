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

interface Observation {
  readonly at: number;
  readonly sentBytes: number;
}

/** Follows the connections of one task through its drain. */
export class StreamSorter {
  readonly #limitMs: number;
  /** The first observation of each open connection, from which its rate is measured. */
  #firstSeen = new Map<string, Observation>();

  constructor(limitMs: number) {
    this.#limitMs = limitMs;
  }

  /**
   * Records the task's present connections, and returns those that are streams, for which the drain need not wait.
   * @param isOver Whether the drain has reached its time limit.
   */
  streamsIn(all: readonly Connection[], now: number, isOver: boolean): readonly Connection[] {
    const firstSeenOf = (one: Connection): Observation =>
      this.#firstSeen.get(keyOf(one)) ?? { at: now, sentBytes: one.sentBytes };
    this.#firstSeen = new Map(all.map((one) => [keyOf(one), firstSeenOf(one)]));
    return all.filter((one) => {
      if (one.isUpgraded) return true;
      return isTrickling(one, firstSeenOf(one), now) && this.#hasEndlessResponse(one, isOver);
    });
  }

  /**
   * Reports whether the task has begun a response that will not end in time: the task was the last to send, and the request is at least
   * as old as the drain limit. The response to a younger request may still end soon.
   */
  #hasEndlessResponse(
    { sentBytes, sentAgoMs, receivedAgoMs }: Connection,
    isOver: boolean,
  ): boolean {
    // Equal times may also mean a new request on a reused connection, so they count only once the drain is over.
    if (isOver) return sentBytes > 0 && sentAgoMs <= receivedAgoMs;
    const hasTaskSentLast = sentAgoMs < receivedAgoMs;
    return hasTaskSentLast && receivedAgoMs >= this.#limitMs;
  }
}

/** Reports whether a connection has sent too slowly for a download, although the proxy has taken all of its data. */
function isTrickling(connection: Connection, firstSeen: Observation, now: number): boolean {
  const observedMs = now - firstSeen.at;
  if (observedMs < trickle.spanMs) return false;
  const sentBytes = connection.sentBytes - firstSeen.sentBytes;
  return connection.queuedBytes === 0 && sentBytes <= observedMs * trickle.bytesPerMs;
}
