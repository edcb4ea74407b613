import type { Clock } from '../../../../lib/clock.ts';

export interface AckRoundsPorts {
  readonly clock: Clock;
  /** Sends the state again to nodes that have not acknowledged it. */
  readonly resend: (nodeIds: Iterable<string>) => void;
  /** Receives nodes without an acknowledgement. Returns true to stop waiting for them. */
  readonly giveUp: (nodeIds: Iterable<string>) => boolean;
}
interface Round {
  readonly index: number;
  readonly missing: Set<string>;
  readonly end: () => void;
}

/** The pause before the state is first sent again, ms. It doubles with each attempt. */
const resendMs = 300;
/** The longest wait for nodes, ms. A lost node is declared down by the end of it. */
const limitMs = 3_000;

/**
 * Tracks which nodes have yet to apply the newest state of one table. Each state that is sent begins a "round", which ends when all its
 * nodes have acknowledged the state, or after `limitMs`. Callers wait for it because a node with an old table keeps sending clients to a
 * task that is about to stop.
 */
export class AckRounds {
  readonly #ports: AckRoundsPorts;
  readonly #open = new Set<Round>();
  /** Resolves when all nodes that are waited for have applied the last state. */
  last: Promise<void> = Promise.resolve();

  constructor(ports: AckRoundsPorts) {
    this.#ports = ports;
  }

  /** Starts waiting for the nodes that were sent the state `index`, and resends it to those that do not acknowledge it. */
  begin(index: number, nodeIds: Iterable<string>): void {
    const missing = new Set(nodeIds);
    this.last = new Promise((resolve) => {
      if (missing.size === 0) return resolve();
      const { clock, resend, giveUp } = this.#ports;
      let timer: number;
      const wait = (pauseMs: number, leftMs: number): void => {
        timer = clock.setTimeout(() => {
          const isAtLimit = pauseMs >= leftMs;
          // At the time limit the round ends, unless `giveUp` declines: then the wait starts over.
          if (isAtLimit && giveUp(missing)) return end();
          if (isAtLimit) wait(resendMs, limitMs);
          else wait(Math.min(2 * pauseMs, leftMs - pauseMs), leftMs - pauseMs);
          resend(missing);
        }, pauseMs);
      };
      const end = (): void => {
        clock.clearTimeout(timer);
        this.#open.delete(round);
        resolve();
      };
      const round: Round = { index, missing, end };
      this.#open.add(round);
      wait(resendMs, limitMs);
    });
  }

  /** Records that a node has applied the state `index`, and with it all earlier ones. */
  acknowledged(nodeId: string, index: number): void {
    for (const round of this.#open) {
      if (round.index > index) continue;
      const wasMissing = round.missing.delete(nodeId);
      if (wasMissing && round.missing.size === 0) round.end();
    }
  }

  stop(): void {
    for (const { end } of this.#open) end();
  }
}
