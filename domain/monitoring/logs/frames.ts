/** One line of a log, or part of one, with its newline. */
export interface LogChunk {
  readonly stream: 'stdout' | 'stderr';
  readonly data: Uint8Array;
}

/** Docker uses type 3 for errors after the response has begun. */
export type FrameKind = 1 | 2 | 3;
export const frameHeaderBytes = 8;

/** Encodes one frame of Docker's multiplexed streams: the type, three zeros, the length in 4 bytes, and the data. */
export function frame(kind: FrameKind, data: Uint8Array): Uint8Array {
  const out = toFrames([{ stream: 'stdout', data }]);
  out[0] = kind;
  return out;
}

export function toFrames(chunks: readonly LogChunk[]): Uint8Array {
  const size = chunks.reduce((sum, { data }) => sum + frameHeaderBytes + data.length, 0);
  const out = new Uint8Array(size);
  const view = new DataView(out.buffer);
  let at = 0;
  for (const { stream, data } of chunks) {
    out[at] = stream === 'stdout' ? 1 : 2;
    view.setUint32(at + 4, data.length);
    out.set(data, at + frameHeaderBytes);
    at += frameHeaderBytes + data.length;
  }
  return out;
}

/** Parses whole frames; returns undefined for invalid bytes. */
export function chunksIn(frames: Uint8Array): readonly LogChunk[] | undefined {
  const chunks: LogChunk[] = [];
  const view = new DataView(frames.buffer, frames.byteOffset, frames.byteLength);
  let at = 0;
  while (at + frameHeaderBytes <= frames.length) {
    const kind = frames[at];
    const end = at + frameHeaderBytes + view.getUint32(at + 4);
    if ((kind !== 1 && kind !== 2) || end > frames.length) return undefined;
    const data = frames.subarray(at + frameHeaderBytes, end);
    chunks.push({ stream: kind === 1 ? 'stdout' : 'stderr', data });
    at = end;
  }
  return at === frames.length ? chunks : undefined;
}
