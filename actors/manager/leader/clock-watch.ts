import { untilTick } from '../../../lib/clock.ts';
import type { Runtime } from '../../../lib/runtime.ts';

/** The interval of the checks, ms. */
const checkEveryMs = 15_000;
/** Smaller steps of the clock are ignored until they add up to this, ms. */
const jumpMsMin = 1_000;

export interface ClockWatchPorts extends Pick<Runtime, 'clock' | 'wallNow'> {
  /** Returns the state log's time (see log-clock.ts), ms. */
  readonly now: () => number;
}

/**
 * Detects jumps of the time that schedules follow, with one timer for all reconcilers. Their own timers are monotonic, so after a jump
 * they would fire at the wrong time.
 */
export class ClockWatch {
  readonly #ports: ClockWatchPorts;
  #offset: number;
  #hasJumped = false;
  #timer: number | undefined;

  constructor(ports: ClockWatchPorts) {
    this.#ports = ports;
    this.#offset = this.#currentOffset();
  }

  /** Calls `onJump` at the next check after one or more jumps. */
  start(onJump: () => void): void {
    const { clock } = this.#ports;
    const check = (): void => {
      this.start(onJump);
      this.sample();
      if (!this.#hasJumped) return;
      this.#hasJumped = false;
      onJump();
    };
    this.#timer = clock.setTimeout(check, untilTick(clock, checkEveryMs));
  }

  stop(): void {
    this.#ports.clock.clearTimeout(this.#timer);
  }

  /** Notes a jump for the next check, even if the clock has returned by then. */
  sample(): void {
    const offset = this.#currentOffset();
    if (Math.abs(offset - this.#offset) < jumpMsMin) return;
    this.#offset = offset;
    this.#hasJumped = true;
  }

  /** Returns the wall clock's offset from the monotonic clock. A forward jump counts only once the log's time has followed it. */
  #currentOffset(): number {
    const { clock, now, wallNow } = this.#ports;
    return Math.min(now(), wallNow()) - clock.now();
  }
}
