import { nodeAwayText } from '../../domain/monitoring/logs/notices.ts';
import type { PageLogLine } from '../model/protocol.ts';

/** Parses JSON and removes characters that reorder text, so that no name can look like another one. */
export const parse = <Value>(text: string): Value =>
  JSON.parse(text.replaceAll(/\p{Bidi_Control}/gu, '')) as Value;

/** Yields the chunks of a stream, because not every browser can iterate one directly. */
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

/** Merges the logs of several tasks by time. A line without a time stays after the one before it. */
export function inTimeOrder<Line extends { readonly at?: number }>(lines: readonly Line[]): Line[] {
  let at = 0;
  const timed = lines.map((line) => ({ line, at: (at = line.at ?? at) }));
  return timed.sort((a, b) => a.at - b.at).map(({ line }) => line);
}

/** Returns the newest lines. The notice that a log is incomplete has no time, and comes last. */
export const lastOf = (lines: readonly PageLogLine[], count: number): readonly PageLogLine[] =>
  lines.toSorted((a, b) => (a.at ?? Infinity) - (b.at ?? Infinity)).slice(-count);

/** Replaces node IDs with hostnames in the API's notices about missing lines. The output of tasks stays as it is. */
export const withHostnames = (
  { task, text }: PageLogLine,
  nameOf: (nodeId: string) => string,
): string =>
  text.replaceAll(/(?<=\bnode )\w+/g, (id) =>
    task === '' || text === nodeAwayText(id) ? nameOf(id) : id,
  );
