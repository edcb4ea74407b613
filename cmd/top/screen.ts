import { emitKeypressEvents, type Key } from 'node:readline';
import type { Size } from './draw.ts';

/** Control sequences: the alternate screen without cursor and line wrapping, and back. */
const begin = '\x1b[?1049h\x1b[?25l\x1b[?7l';
const end = '\x1b[?7h\x1b[?25h\x1b[?1049l';
const signals = { SIGHUP: 1, SIGINT: 2, SIGTERM: 15 } as const;

/** Draws on the terminal, and restores it when the process ends. */
export class Screen {
  readonly #input = process.stdin;
  readonly #output = process.stdout;
  #isOpen = false;

  get isOpen(): boolean {
    return this.#isOpen;
  }

  /** Switches to the alternate screen and raw input. `onKey` receives every key, including Ctrl+C. */
  open(onKey: (key: Key) => void, onResize: () => void): void {
    this.#isOpen = true;
    process.once('exit', () => this.close());
    for (const [signal, number] of Object.entries(signals))
      process.once(signal, () => process.exit(128 + number));
    emitKeypressEvents(this.#input);
    this.#input.on('keypress', (_text: string | undefined, key: Key) => onKey(key));
    this.#input.setRawMode(true).resume();
    this.#output.on('resize', onResize).write(begin);
  }

  get size(): Size {
    // 0 for an unknown size
    return { columns: this.#output.columns || 80, rows: this.#output.rows || 24 };
  }

  draw(lines: readonly string[]): void {
    // Each line is cleared before it is written. Clearing after a full-width line would erase its last character.
    this.#output.write(`\x1b[H${lines.map((line) => `\x1b[K${line}`).join('\r\n')}`);
  }

  close(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.#input.setRawMode(false).pause();
    this.#output.write(end);
  }
}
