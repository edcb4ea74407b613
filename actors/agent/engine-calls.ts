import { scopeOver } from '../../lib/clock.ts';
import { background, type Report } from '../../lib/report.ts';

/** One task's calls to its engine, one at a time. An actor for each would cost as much as the rest of the task. */
export class EngineCalls<End> {
  readonly #scope: AbortSignal;
  readonly #report: Report;
  #controller = new AbortController();
  /** The call whose result is awaited. */
  #current: object | undefined;

  /** The end of `scope` aborts the current call, and later ones at once. */
  constructor(scope: AbortSignal, report: Report) {
    this.#scope = scope;
    this.#report = report;
    scope.addEventListener('abort', () => this.leave(), { once: true });
  }

  /** Begins a call. `onEnd` receives its result unless `leave` was called before. */
  begin(call: (scope: AbortSignal) => Promise<End>, onEnd: (end: End) => void): void {
    const mine = {};
    this.#current = mine;
    const scope = this.#scope.aborted ? this.#scope : this.#controller.signal;
    const ended = call(scope).then((end) => {
      if (this.#current !== mine) return;
      this.#current = undefined;
      onEnd(end);
    });
    background(ended, this.#report, 'engine_call_failed');
  }

  /** Aborts the current call and ignores its result. */
  leave(): void {
    if (this.#current === undefined) return;
    this.#current = undefined;
    this.cut();
  }

  /** Aborts the current call but still awaits its result; the next one has another signal. */
  cut(): void {
    this.#controller.abort(scopeOver);
    this.#controller = new AbortController();
  }
}
