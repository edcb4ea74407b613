/** Parses JSON from a user. Errors give the line and column, and quote only one character, because the text may contain secrets. */
export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    // V8 omits the position from some messages, so bisect for the longest valid prefix
    let [low, high] = [0, text.length];
    while (low < high) {
      const middle = Math.ceil((low + high) / 2);
      if (isJsonPrefix(text.slice(0, middle))) low = middle;
      else high = middle - 1;
    }
    const lines = text.slice(0, low).split('\n');
    const found = low === text.length ? 'end of input' : JSON.stringify(text[low]);
    const column = (lines.at(-1)?.length ?? 0) + 1;
    throw new SyntaxError(`unexpected ${found} in JSON at line ${lines.length}, column ${column}`, {
      cause: error,
    });
  }
}

/** Parses JSON, or returns undefined if it is invalid. It throws no error, because one could quote the text. */
export function jsonFrom(text: string | Buffer): unknown {
  try {
    return JSON.parse(text.toString());
  } catch {
    return undefined;
  }
}

function isJsonPrefix(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch (error) {
    const { message } = error as Error;
    return (
      message.startsWith('Unexpected end') ||
      Number(/ at position (\d+)/.exec(message)?.[1]) >= text.length
    );
  }
}
