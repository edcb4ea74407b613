import type { Bus } from '../../../../bus/ports.ts';
import { Rounds } from '../../../../lib/async.ts';
import { pause } from '../../../../lib/clock.ts';
import type { Runtime } from '../../../../lib/runtime.ts';

export interface InboxPorts extends Pick<Runtime, 'clock' | 'report'> {
  readonly bus: Pick<Bus, 'flush'>;
}

/** A leader that handles all received messages within this time keeps up, ms: half a heartbeat period. */
const keepsUpMs = 500;
const reportEveryMs = 10_000;
const todo =
  'until then no node is declared down; look for a flood of messages (node_flood_refused), and for other programs that use the CPU';

/** Detects whether the leader has a backlog of bus messages. While it has, a node's silence may be the leader's own delay. */
export class Inbox {
  readonly #ports: InboxPorts;
  readonly #checks = new Rounds(() => this.#keepsUp());
  #waiting = 0;
  #isStopped = false;
  #behindSince: number | undefined;
  #reportedAt = Number.NEGATIVE_INFINITY;

  constructor(ports: InboxPorts) {
    this.#ports = ports;
  }

  get size(): number {
    return this.#waiting;
  }

  /** Resolves when all messages received before this call are handled, and this leader keeps up; or soon after `scope` ends. */
  async caughtUp(scope: AbortSignal): Promise<void> {
    this.#waiting += 1;
    try {
      while (!scope.aborted && !this.#isStopped && !(await this.#checks.next()))
        this.#reportDelay();
    } finally {
      this.#waiting -= 1;
    }
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Reports whether a round trip to the bus server completes in time. A late reply proves nothing, so the caller repeats the check. */
  async #keepsUp(): Promise<boolean> {
    const { bus, clock } = this.#ports;
    const late = new AbortController();
    const began = clock.now();
    const limit = pause(clock, keepsUpMs, late.signal).then(() => false);
    // A failed flush means that the bus is disconnected. Waiting for the limit delays the next attempt.
    const flushed = bus.flush().then(
      () => true,
      () => limit,
    );
    const keepsUp = await Promise.race([flushed, limit]);
    late.abort();
    this.#behindSince = keepsUp ? undefined : (this.#behindSince ?? began);
    return keepsUp;
  }

  #reportDelay(): void {
    const { clock, report } = this.#ports;
    const now = clock.now();
    if (now < this.#reportedAt + reportEveryMs) return;
    this.#reportedAt = now;
    report('leader_behind', { ms: Math.round(now - (this.#behindSince ?? now)), todo }, 'warn');
  }
}
