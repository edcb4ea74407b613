import type { Clock } from '../lib/clock.ts';
import type { VirtualClock } from './virtual-clock.ts';

/** How a host's monotonic clock differs from another's: where it began, and how fast it runs. */
export interface Rate {
  readonly originMs: number;
  readonly speed: number;
}

/**
 * One run of a simulated operating-system process. After `kill`, its timers do not fire and its pending promises never settle.
 * While it is frozen, timers and incoming events are deferred until `thaw`.
 */
export class SimProcess {
  readonly clock: Clock;
  /** The simulation's shared clock. `clock` is this process's view of it, which may be offset, run at another speed, or be suspended. */
  readonly #world: VirtualClock;
  readonly #rate: Rate;
  readonly #deaths = new Set<() => void>();
  #alive = true;
  #frozenAt: number | undefined;
  #isClockSuspended = false;
  /** The total time for which its clock was suspended. */
  #suspendedMs = 0;
  /** The timers that became due while it was frozen, by ID. */
  readonly #held = new Map<number, () => void>();
  /** The events that arrived while it was frozen. Later ones queue after them until all have run. */
  readonly #queue: (() => void)[] = [];
  /** Maps the ID of a timer that a suspension has delayed to the ID of its replacement. */
  readonly #rescheduled = new Map<number, number>();

  constructor(clock: VirtualClock, rate: Rate = { originMs: 0, speed: 1 }) {
    this.#world = clock;
    this.#rate = rate;
    this.clock = {
      now: () => rate.originMs + (clock.now() - this.#totalSuspendedMs()) * rate.speed,
      setTimeout: (fn, ms) => this.#setTimeout(fn, ms),
      clearTimeout: (id) => this.#clearTimeout(id),
    };
  }

  get alive(): boolean {
    return this.#alive;
  }
  get isFrozen(): boolean {
    return this.#frozenAt !== undefined;
  }

  /** Registers a callback for `kill`, and returns a function that removes it. */
  onDeath(run: () => void): () => void {
    this.#deaths.add(run);
    return () => this.#deaths.delete(run);
  }

  /** Kills the process, like SIGKILL. */
  kill(): void {
    this.#alive = false;
    this.#held.clear();
    this.#queue.length = 0;
    for (const run of this.#deaths) run();
    this.#deaths.clear();
  }

  /** Freezes the process, like SIGSTOP. With `suspendsClock`, its monotonic clock stops too, as on a suspended machine. */
  freeze(suspendsClock: boolean): void {
    if (this.isFrozen) return;
    this.#frozenAt = this.#world.now();
    this.#isClockSuspended = suspendsClock;
  }

  /** Resumes the process, like SIGCONT. The deferred timers and events run one after the other. */
  thaw(): void {
    if (!this.isFrozen) return;
    this.#suspendedMs = this.#totalSuspendedMs();
    this.#frozenAt = undefined;
    for (const id of this.#held.keys())
      this.#world.setTimeout(() => {
        const run = this.#held.get(id);
        this.#held.delete(id);
        run?.();
      }, 0);
    this.#drainQueue();
  }

  /** Runs the queued events one at a time. Each stays in the queue while it runs, so that the events it causes queue after the rest. */
  #drainQueue(): void {
    if (this.#queue.length === 0) return;
    this.#world.setTimeout(() => {
      if (this.isFrozen) return;
      this.#queue[0]?.();
      this.#queue.shift();
      this.#drainQueue();
    }, 0);
  }

  /** Delivers an external event: at once, after the thaw if the process is frozen, or never if it is dead. */
  take(run: () => void): void {
    if (!this.#alive) return;
    if (this.isFrozen || this.#queue.length > 0) this.#queue.push(run);
    else run();
  }

  /** Wraps an external promise, so that it settles only while this process is alive and not frozen. */
  guard<T>(promise: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      promise.then(
        (value) => this.take(() => resolve(value)),
        (error: unknown) => this.take(() => reject(error as Error)),
      );
    });
  }

  /** Runs external work of several steps and guards its result. If the process dies, the work is aborted after its current step. */
  guardWork<T>(scope: AbortSignal, work: (scope: AbortSignal) => Promise<T>): Promise<T> {
    const end = new AbortController();
    const abort = (): void => end.abort();
    const die = (): void => {
      scope.removeEventListener('abort', abort);
      abort();
    };
    if (scope.aborted || !this.#alive) abort();
    scope.addEventListener('abort', abort, { once: true });
    const unregister = this.onDeath(die);
    const cleanUp = (): void => {
      unregister();
      scope.removeEventListener('abort', abort);
    };
    const result = work(end.signal);
    result.then(cleanUp, cleanUp);
    return this.guard(result);
  }

  #totalSuspendedMs(): number {
    const isSuspended = this.#isClockSuspended && this.#frozenAt !== undefined;
    return this.#suspendedMs + (isSuspended ? this.#world.now() - (this.#frozenAt ?? 0) : 0);
  }

  /** Sets a timer. As in Node, the delay is rounded down to whole milliseconds, so timers may fire slightly early. */
  #setTimeout(fn: () => void, ms: number): number {
    const suspendedMs = this.#suspendedMs;
    const id: number = this.#world.setTimeout(
      () => this.#fire(id, suspendedMs, fn),
      Math.max(1, Math.trunc(ms)) / this.#rate.speed,
    );
    return id;
  }

  /**
   * Fires a timer, or defers it if the process is frozen or its clock was suspended since the timer was set.
   * @param suspendedMs the clock's total suspended time when the timer was set
   * @param dueAt the simulation time at which the timer would be due without any suspension since it was set
   */
  #fire(id: number, suspendedMs: number, fn: () => void, dueAt = this.#world.now()): void {
    if (!this.#alive) return;
    if (this.isFrozen) {
      this.#held.set(id, () => this.#fire(id, suspendedMs, fn, dueAt));
      return;
    }
    const missed = this.#suspendedMs - suspendedMs;
    const leftMs = dueAt + missed - this.#world.now();
    if (leftMs <= 0) return fn();
    const replacement = this.#world.setTimeout(() => {
      this.#rescheduled.delete(id);
      this.#fire(id, suspendedMs + missed, fn);
    }, leftMs);
    this.#rescheduled.set(id, replacement);
  }

  #clearTimeout(id: number | undefined): void {
    if (id === undefined) return;
    this.#world.clearTimeout(id);
    if (this.#held.size > 0) this.#held.delete(id);
    const replacement = this.#rescheduled.get(id);
    if (replacement === undefined) return;
    this.#world.clearTimeout(replacement);
    this.#rescheduled.delete(id);
  }
}
