import type { PlaneParts } from '../presence.ts';

export interface SleepersOptions extends Pick<PlaneParts, 'machine' | 'problems'> {
  /** Called when a client is waiting for the scaled-to-zero service that has this chain (held.ts). */
  readonly onHeld: (chain: string) => void;
}

/** Watches for clients of services that are scaled to zero ("sleepers"). The watch starts with the first such service on this node. */
export class Sleepers {
  readonly #options: SleepersOptions;
  #stop: (() => void) | undefined;
  #hasFailed = false;

  constructor(options: SleepersOptions) {
    this.#options = options;
  }

  /** Reports whether the watch works, so that a client would wake its service. */
  get canWake(): boolean {
    return !this.#hasFailed;
  }

  watch(): void {
    if (this.#stop === undefined && !this.#hasFailed) this.#start();
  }

  /** Starts a failed watch again. It counts as working when it has lasted until the next check. */
  check(): void {
    if (!this.#hasFailed) return;
    if (this.#stop === undefined) this.#start();
    else this.#clearFailure();
  }

  stop(): void {
    this.#stop?.();
    this.#stop = undefined;
    this.#clearFailure();
  }

  #clearFailure(): void {
    this.#hasFailed = false;
    this.#options.problems.resolve('sleepers');
  }

  #start(): void {
    const { machine, problems, onHeld } = this.#options;
    this.#stop = machine.arrivals({
      onArrival: onHeld,
      onFailure: ({ message }) => {
        this.#stop = undefined;
        this.#hasFailed = true;
        const reason = `connections through this node do not wake services that are scaled to zero: ${message}`;
        problems.report('sleepers', new Error(reason));
      },
    });
  }
}
