import { errorText } from '../domain/errors.ts';

const signals = { SIGHUP: 1, SIGINT: 2, SIGTERM: 15 } as const;

/** Ends the command on Ctrl+C and similar signals, with a line about the state that it leaves. */
export class Interruption {
  #line = '';
  #isHeld = false;
  #code = 0;
  #cancel: AbortController | undefined;
  readonly #onSignal = (signal: keyof typeof signals): void => this.#receive(128 + signals[signal]);

  constructor(line: string) {
    this.enter(line);
    for (const signal of Object.keys(signals)) process.on(signal, this.#onSignal);
  }

  /** Leaves the signals to others. */
  close(): void {
    for (const signal of Object.keys(signals)) process.off(signal, this.#onSignal);
  }

  /** The line that is true from now on. */
  enter(line: string): void {
    this.#line = line;
    this.#isHeld = false;
    if (this.#code > 0) this.#end();
  }

  /** As `enter`, for a step that is finished first. A second signal interrupts it, too. */
  hold(line: string): void {
    this.enter(line);
    this.#isHeld = true;
  }

  /** Runs a step that undoes its work when it is cancelled. The command then ends with the step's error, or at a second signal. */
  readonly cancellable = async (step: (signal: AbortSignal) => Promise<void>): Promise<void> => {
    this.#cancel = new AbortController();
    try {
      await step(this.#cancel.signal);
    } catch (error) {
      if (this.#code === 0) throw error;
      this.#line = errorText(error);
    } finally {
      this.#cancel = undefined;
    }
    if (this.#code > 0) this.#end();
  };

  #receive(code: number): void {
    const isSecond = this.#code > 0;
    this.#code = code;
    // A terminal that is closed may send its signal twice.
    if (this.#cancel && (!isSecond || code === 128 + signals.SIGHUP)) return this.#cancel.abort();
    if (isSecond || !this.#isHeld) this.#end();
    process.stderr.write('\nStill submitting services. Press Ctrl+C again to abort.\n');
  }

  #end(): never {
    process.stderr.write(`\n${this.#line}\n`);
    process.exit(this.#code);
  }
}
