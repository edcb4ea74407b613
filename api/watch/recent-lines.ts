/** The maximum length of the buffered lines, in characters. Beyond it, sending the whole state is shorter. */
const lengthMax = 1024 * 1024;

export interface Place {
  readonly stream: string;
  readonly index: number;
}

/** The newest lines of a stream, for readers that reconnect. */
export class RecentLines {
  readonly #stream: string;
  #lines: { readonly index: number; readonly text: string }[] = [];
  #length = 0;
  /** All lines from this index on are kept. */
  #from: number;

  constructor({ stream, index }: Place) {
    this.#stream = stream;
    this.#from = index;
  }

  add(index: number, text: string): void {
    this.#lines.push({ index, text });
    this.#length += text.length;
    while (this.#length > lengthMax) {
      const oldest = this.#lines.shift();
      if (oldest === undefined) return;
      this.#length -= oldest.text.length;
      this.#from = oldest.index + 1;
    }
  }

  /**
   * Returns the lines from a position on, or undefined if some were dropped. A line may be sent twice, which is harmless: rows are
   * complete.
   */
  after({ stream, index }: Place): string | undefined {
    if (stream !== this.#stream || index < this.#from) return undefined;
    return this.#lines
      .filter((line) => line.index >= index)
      .map(({ text }) => text)
      .join('');
  }
}
