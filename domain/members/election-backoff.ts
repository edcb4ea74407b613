/**
 * When a manager may force an election of the state log's leader. A forced election deposes the leader, and restarts the servers' own
 * timers. Candidates stand within 700 ms of each other, so with slow disks or links each votes for itself, and nobody wins.
 * All times are in ms.
 */

export interface ElectionBackoff {
  /** Elections that were forced since the log was last calm. */
  readonly attempts: number;
  readonly notBefore: number;
  /** When the last stall ended. */
  readonly calmSince: number;
  /** The current stall: no election was forced yet, one was, or the servers are left to themselves. */
  readonly stall: 'new' | 'forced' | 'slow';
}

export const noBackoff: ElectionBackoff = { attempts: 0, notBefore: 0, calmSince: 0, stall: 'new' };

/** A commit takes two flushes, and so does storing a term. Beyond 75 ms a flush, most forced elections fail. */
const slowMs = 150;
/** Enough for an election of the servers' own, which begins after 4 s to 9 s. */
const ownElectionMs = 15_000;
const pausesMs = [0, 300, 1_000, ownElectionMs];
const pauseMsMax = 60_000;
/** Attempts are forgotten when the log has been calm for so much longer than their pause. */
const calmMs = 3_000;
/** A slow server is given this multiple of its response time to finish its work. */
const patienceFactor = 5;

const pauseAfter = (attempts: number): number => pausesMs[attempts] ?? pauseMsMax;

/** @param commitMs how long commits took before the stall; 0 if unknown */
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

/** A slow response postpones the first election. After one, it shows that another would fail too. */
export function serverResponded(
  backoff: ElectionBackoff,
  tookMs: number,
  now: number,
): ElectionBackoff {
  if (tookMs < slowMs) return backoff;
  return {
    ...backoff,
    notBefore: Math.max(backoff.notBefore, now + Math.min(patienceFactor * tookMs, ownElectionMs)),
    stall: backoff.stall === 'new' ? 'new' : 'slow',
  };
}

/** Why no election may be forced now; undefined if one may. */
export function reasonToWait(
  { stall, notBefore }: ElectionBackoff,
  now: number,
): 'slow' | 'backoff' | undefined {
  if (stall === 'slow') return 'slow';
  return now < notBefore ? 'backoff' : undefined;
}
