/**
 * Decides when a manager may force an election of the state log's leader, during a stall (a period in which commits do not complete).
 * A forced election deposes the leader, and restarts the nats-servers' own timers. Candidates start within 700 ms of each other, so with
 * slow disks or links each votes for itself, and nobody wins. All times are in ms.
 */

export interface ElectionBackoff {
  /** Elections that were forced since the log last worked for a while without a stall. */
  readonly attempts: number;
  readonly notBefore: number;
  /** When the last stall ended. */
  readonly calmSince: number;
  /** The current stall. `new`: no election was forced yet. `forced`: one was. `slow`: the servers are too slow, so none will be. */
  readonly stall: 'new' | 'forced' | 'slow';
}

export const noBackoff: ElectionBackoff = { attempts: 0, notBefore: 0, calmSince: 0, stall: 'new' };

/**
 * The response time from which servers count as slow.
 * A commit takes two flushes, and so does storing a term. Beyond 75 ms per flush, most forced elections fail.
 */
const slowMs = 150;
/** Enough time for the servers' own election, which begins after 4 s to 9 s. */
const ownElectionMs = 15_000;
/** The pause before the next forced election, indexed by the number of attempts so far. Further attempts wait for `pauseMsMax`. */
const pausesMs = [0, 300, 1_000, ownElectionMs];
const pauseMsMax = 60_000;
/** Attempts are forgotten when the log has had no stall for this much longer than their pause. */
const calmMs = 3_000;
/** A slow server is given this multiple of its response time to finish its work. */
const slowServerFactor = 5;

const pauseAfter = (attempts: number): number => pausesMs[attempts] ?? pauseMsMax;

/**
 * Returns the back-off state at the start of a stall.
 * @param commitMs How long commits took before the stall; 0 if unknown.
 */
export function stallBegan(
  backoff: ElectionBackoff,
  commitMs: number,
  now: number,
): ElectionBackoff {
  const wasCalm = now - backoff.calmSince >= pauseAfter(backoff.attempts) + calmMs;
  return {
    ...backoff,
    attempts: wasCalm ? 0 : backoff.attempts,
    stall: commitMs >= slowMs ? 'slow' : 'new',
  };
}

export function stallEnded(backoff: ElectionBackoff, now: number): ElectionBackoff {
  return { ...backoff, calmSince: now };
}

export function electionForced(backoff: ElectionBackoff, now: number): ElectionBackoff {
  const attempts = backoff.attempts + 1;
  return { ...backoff, attempts, notBefore: now + pauseAfter(attempts), stall: 'forced' };
}

/**
 * Records a server's response time. A slow response postpones the stall's first forced election. If one was already forced, a slow
 * response shows that another would fail too, so no more are forced in this stall.
 */
export function serverResponded(
  backoff: ElectionBackoff,
  tookMs: number,
  now: number,
): ElectionBackoff {
  if (tookMs < slowMs) return backoff;
  return {
    ...backoff,
    notBefore: Math.max(
      backoff.notBefore,
      now + Math.min(slowServerFactor * tookMs, ownElectionMs),
    ),
    stall: backoff.stall === 'new' ? 'new' : 'slow',
  };
}

/** Returns why no election may be forced now, or undefined if one may. */
export function reasonToWait(
  { stall, notBefore }: ElectionBackoff,
  now: number,
): 'slow' | 'backoff' | undefined {
  if (stall === 'slow') return 'slow';
  return now < notBefore ? 'backoff' : undefined;
}
