import { type NamedProgress, namedLine } from './failure.ts';

/** The longest time without output, ms. CI systems kill jobs that stay silent for long. */
const silenceMsMax = 30_000;

/** Prints the progress of services when it changes. */
export class Narrator {
  readonly #printLine: (line: string) => void;
  readonly #last = new Map<string, string>();
  readonly #printed = new Set<string>();
  readonly #start = Date.now();
  #printedAt = this.#start;

  constructor(printLine: (line: string) => void) {
    this.#printLine = printLine;
  }

  get waited(): string {
    return `${Math.round((Date.now() - this.#start) / 1_000)} s`;
  }

  show(all: readonly NamedProgress[]): void {
    for (const [name, { state, text }] of all) {
      const line = namedLine(name, text);
      // A task that is retried cycles through the same states, so each waiting line is printed only once.
      const isKnown =
        this.#last.get(name) === line || (state === 'waiting' && this.#printed.has(line));
      if (!isKnown) this.#print(line);
      this.#last.set(name, line);
      this.#printed.add(line);
    }
    const open = all.flatMap(([name, { state }]) => (state === 'done' ? [] : name));
    if (open.length > 0 && Date.now() - this.#printedAt >= silenceMsMax)
      this.#print(`after ${this.waited} still waiting for ${open.join(', ')}`);
  }

  #print(line: string): void {
    this.#printLine(line);
    this.#printedAt = Date.now();
  }
}
