import { errorText } from '../domain/common/errors.ts';

const signals = { SIGHUP: 1, SIGINT: 2, SIGTERM: 15 } as const;

/**
 * Exits on Ctrl+C and similar signals, and prints a line that describes the state in which the command leaves things. A command announces
 * each of its steps, and the kind of step decides what the first signal does: after `enter` it exits at once, after `hold` it exits when
 * the next step begins, and during `cancellable` it lets the step undo its work first.
 */
export class Interruption {
  #exitMessage = '';
  #defersSignal = false;
  /** The exit code for the last signal, 128 plus its number as in shells. It is 0 until a signal arrives. */
  #exitCode = 0;
  /** Set only while a cancellable step runs. */
  #cancel: AbortController | undefined;
  readonly #onSignal = (signal: keyof typeof signals): void => this.#receive(128 + signals[signal]);

  constructor(line: string) {
    this.enter(line);
    for (const signal of Object.keys(signals)) process.on(signal, this.#onSignal);
  }

  /** Removes the signal handlers. */
  close(): void {
    for (const signal of Object.keys(signals)) process.off(signal, this.#onSignal);
  }

  /** Begins an interruptible step and sets the line to print on a signal. Exits at once if a signal was deferred. */
  enter(line: string): void {
    this.#exitMessage = line;
    this.#defersSignal = false;
    if (this.#exitCode > 0) this.#exit();
  }

  /** Begins a step during which the first signal is deferred until the next step. A second signal exits at once. */
  hold(line: string): void {
    this.enter(line);
    this.#defersSignal = true;
  }

  /** Runs a step that undoes its work when a signal cancels it. The command then exits with the step's error, or at a second signal. */
  readonly cancellable = async (step: (signal: AbortSignal) => Promise<void>): Promise<void> => {
    this.#cancel = new AbortController();
    try {
      await step(this.#cancel.signal);
    } catch (error) {
      if (this.#exitCode === 0) throw error;
      this.#exitMessage = errorText(error);
    } finally {
      this.#cancel = undefined;
    }
    if (this.#exitCode > 0) this.#exit();
  };

  /** Handles a signal. The first one cancels a cancellable step, is deferred during a `hold` step, and otherwise exits. */
  #receive(code: number): void {
    const isSecond = this.#exitCode > 0;
    this.#exitCode = code;
    // A terminal that is closed may send SIGHUP twice, which must not cut the cancellation short.
    const isHangup = code === 128 + signals.SIGHUP;
    const cancelsStep = !isSecond || isHangup;
    if (this.#cancel && cancelsStep) return this.#cancel.abort();
    if (isSecond || !this.#defersSignal) this.#exit();
    process.stderr.write('\nStill submitting services. Press Ctrl+C again to abort.\n');
  }

  #exit(): never {
    process.stderr.write(`\n${this.#exitMessage}\n`);
    process.exit(this.#exitCode);
  }
}
