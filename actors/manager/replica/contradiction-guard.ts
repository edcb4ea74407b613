import { ChangeSignal } from '../../../lib/async.ts';
import type { Runtime } from '../../../lib/runtime.ts';
import { stateContradicted } from '../faults.ts';
import type { ManagerEvent } from '../ports.ts';

export interface ContradictionPorts extends Pick<Runtime, 'clock' | 'report'> {
  readonly emit: (event: ManagerEvent) => void;
}

/** A newly elected leader of the log may not have all of it yet: only what lasts this long is a contradiction, ms. */
const lastingMs = 5_000;

/** Blocks reads and commands while the manager's state has diverged from the state log. */
export class ContradictionGuard {
  readonly #ports: ContradictionPorts;
  readonly #end = new ChangeSignal();
  #why: string | undefined;
  #since = 0;
  #isReported = false;

  constructor(ports: ContradictionPorts) {
    this.#ports = ports;
  }

  get isActive(): boolean {
    return this.#why !== undefined;
  }

  /** Waits while a contradiction may still be temporary. Rejects with a `Fault` if it lasts. */
  async cleared(): Promise<void> {
    const { clock } = this.#ports;
    const leftMs = this.#since + lastingMs - clock.now();
    if (this.isActive && leftMs > 0) await this.#end.pause(clock, leftMs);
    if (this.#why !== undefined) throw stateContradicted(this.#why);
  }

  raise(why: string): void {
    const { clock, report, emit } = this.#ports;
    if (this.#why === undefined) {
      this.#why = why;
      this.#since = clock.now();
      this.#isReported = false;
    }
    if (this.#isReported || clock.now() - this.#since < lastingMs) return;
    this.#isReported = true;
    report('log_contradicted', { why }, 'warn');
    emit({ type: 'contradicted', why });
  }

  /** Records that the state and the log agree again. */
  clear(): void {
    this.#why = undefined;
    this.#end.notify();
  }
}
