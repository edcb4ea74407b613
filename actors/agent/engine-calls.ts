import { scopeOver } from '../../lib/clock.ts';
import { background, type Report } from '../../lib/report.ts';

/** Runs one task's engine calls, one at a time. An actor for each call would cost as much as the rest of the task. */
export class EngineCalls<End> {
  readonly #scope: AbortSignal;
  readonly #report: Report;
  #controller = new AbortController();
  /** The call whose result is awaited. */
  #current: object | undefined;

  /** When `scope` is aborted, so is the current call, and later calls are aborted at once. */
  constructor(scope: AbortSignal, report: Report) {
    this.#scope = scope;
    this.#report = report;
    scope.addEventListener('abort', () => this.abandon(), { once: true });
  }

  /** Begins a call. `onEnd` receives its result unless `abandon` was called before. */
  begin(call: (scope: AbortSignal) => Promise<End>, onEnd: (end: End) => void): void {
    const token = {};
    this.#current = token;
    const scope = this.#scope.aborted ? this.#scope : this.#controller.signal;
    const ended = call(scope).then((end) => {
      if (this.#current !== token) return;
      this.#current = undefined;
      onEnd(end);
    });
    background(ended, this.#report, 'engine_call_failed');
  }

  /** Aborts the current call and ignores its result. */
  abandon(): void {
    if (this.#current === undefined) return;
    this.#current = undefined;
    this.interrupt();
  }

  /** Aborts the current call but still delivers its result. The next call gets a new signal. */
  interrupt(): void {
    this.#controller.abort(scopeOver);
    this.#controller = new AbortController();
  }
}
