const signals = { SIGHUP: 1, SIGINT: 2, SIGTERM: 15 } as const;

/** Ends the command on Ctrl+C and similar signals, with a line about the state of the deploy. */
export class Interruption {
  #line = '';
  #isHeld = false;
  #code = 0;

  constructor(line: string) {
    this.enter(line);
    for (const [signal, number] of Object.entries(signals))
      process.on(signal, () => this.#receive(128 + number));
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

  #receive(code: number): void {
    const isSecond = this.#code > 0;
    this.#code = code;
    if (isSecond || !this.#isHeld) this.#end();
    process.stderr.write('\nStill submitting services. Press Ctrl+C again to abort.\n');
  }

  #end(): never {
    process.stderr.write(`\n${this.#line}\n`);
    process.exit(this.#code);
  }
}
