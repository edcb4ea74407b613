import { type Named, namedLine } from './failure.ts';

/** The longest time without output, ms. CI systems kill jobs that stay silent for long. */
const silenceMsMax = 30_000;

/** Prints the progress of services when it changes. */
export class Narrator {
  readonly #say: (line: string) => void;
  readonly #last = new Map<string, string>();
  readonly #said = new Set<string>();
  readonly #start = Date.now();
  #saidAt = this.#start;

  constructor(say: (line: string) => void) {
    this.#say = say;
  }

  get waited(): string {
    return `${Math.round((Date.now() - this.#start) / 1_000)} s`;
  }

  show(all: readonly Named[]): void {
    for (const [name, { state, text }] of all) {
      const line = namedLine(name, text);
      // A task that is retried cycles through the same states, so each waiting line is printed only once.
      const isKnown =
        this.#last.get(name) === line || (state === 'waiting' && this.#said.has(line));
      if (!isKnown) this.#tell(line);
      this.#last.set(name, line);
      this.#said.add(line);
    }
    const open = all.flatMap(([name, { state }]) => (state === 'done' ? [] : name));
    if (open.length > 0 && Date.now() - this.#saidAt >= silenceMsMax)
      this.#tell(`after ${this.waited} still waiting for ${open.join(', ')}`);
  }

  #tell(line: string): void {
    this.#say(line);
    this.#saidAt = Date.now();
  }
}
