/** Parses JSON and removes characters that reorder text, so that no name can look like another one. */
export const parse = <Value>(text: string): Value =>
  JSON.parse(text.replaceAll(/\p{Bidi_Control}/gu, '')) as Value;

export async function* linesOf<Line>(body: AsyncIterable<Uint8Array>): AsyncGenerator<Line> {
  const decoder = new TextDecoder();
  let rest: string[] = [];
  for await (const piece of body) {
    const parts = decoder.decode(piece, { stream: true }).split('\n');
    rest.push(parts[0] ?? '');
    for (const part of parts.slice(1)) {
      const line = rest.join('');
      if (line !== '') yield parse<Line>(line);
      rest = [part];
    }
  }
}

/** Not every browser can iterate a stream. */
export async function* piecesOf(body: ReadableStream<Uint8Array>): AsyncGenerator<Uint8Array> {
  const reader = body.getReader();
  try {
    for (;;) {
      const { done, value } = await reader.read();
      if (done) return;
      yield value;
    }
  } finally {
    reader.cancel().catch(() => {});
  }
}
