import type { IncomingMessage } from 'node:http';
import { EngineError, type LogOptions, NoContainer } from '../actors/agent/ports/executor.ts';
import { limits } from '../domain/common/limits.ts';
import {
  chunksIn,
  frame,
  frameHeaderBytes,
  toFrames,
  type LogChunk,
} from '../domain/monitoring/logs/frames.ts';
import { pieceBytes, timeOf } from '../domain/monitoring/logs/place.ts';
import { engineError, hasStatus } from './docker-errors.ts';
import type { EngineClient } from './engine-client.ts';

/*
 * Reads a container's log from the engine. A *frame* is a header that names the stream and a length, followed by that much output.
 * A *batch* is a run of whole frames. The engine sends frames for an ordinary container, but bare text for one with a terminal.
 */

const newline = 10;
const multiplexed = 'application/vnd.docker.multiplexed-stream';

/**
 * Yields a container's log as batches of frames. It ends when the log ends or, without an error, at an abort; an engine that dies ends it
 * with a retryable `EngineError`. dockerode's own call would read a log that is not followed into memory.
 */
export async function* containerLog(
  client: Pick<EngineClient, 'send'>,
  id: string,
  options: LogOptions,
  scope: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const { stdout, stderr, follow, timestamps, details, since, tail } = options;
  const query = { stdout, stderr, follow, timestamps, details, since, tail };
  try {
    const call = { path: `/containers/${id}/logs`, query, isStream: true, signal: scope };
    const stream = (await client.send(call)) as IncomingMessage;
    // with a terminal the engine sends the bare output
    const isFramed = stream.headers['content-type'] === multiplexed;
    yield* isFramed ? wholeFrames(stream) : framedLines(stream, details);
  } catch (error) {
    if (scope.aborted) return;
    throw hasStatus(error, 404) ? new NoContainer(id) : engineError(error);
  }
}

/** The maximum size of a batch, which fits into the smallest response to a manager. A longer line forms its own batch. */
const batchBytesMax = limits.logResponseBytesMin;

/** Cuts the engine's frames into batches, without copying each line. */
export async function* wholeFrames(stream: AsyncIterable<Buffer>): AsyncGenerator<Uint8Array> {
  let unsent: Buffer = Buffer.alloc(0);
  for await (const bytes of stream) {
    unsent = unsent.length === 0 ? bytes : Buffer.concat([unsent, bytes]);
    for (let end = batchEnd(unsent); end > 0; end = batchEnd(unsent)) {
      yield unsent.subarray(0, end);
      unsent = unsent.subarray(end);
    }
  }
}

/** Decodes the engine's multiplexed stream into chunks of stdout and stderr. */
export async function* framesOf(stream: AsyncIterable<Buffer>): AsyncGenerator<LogChunk> {
  for await (const frames of wholeFrames(stream)) yield* chunksIn(frames) ?? [];
}

/** Returns the length of the first batch. An error frame throws only when it comes first, so that the lines before it are delivered. */
function batchEnd(bytes: Buffer): number {
  // A frame's header has the stream in byte 0 (1 is stdout, 2 is stderr), and the length of the data in bytes 4 to 7.
  let at = 0;
  while (at + frameHeaderBytes <= bytes.length) {
    const end = at + frameHeaderBytes + bytes.readUInt32BE(at + 4);
    // 3: an error of the engine after the response has begun
    const isError = bytes[at] === 3;
    if (at > 0 && (isError || end > batchBytesMax)) break;
    if (end > limits.logFrameBytesMax)
      throw new EngineError('the engine sent a log frame that is too large', false);
    if (end > bytes.length) break;
    if (isError) throw new EngineError(bytes.toString('utf8', frameHeaderBytes, end).trim(), false);
    // Every stream other than stderr is passed on as stdout.
    if (bytes[at] !== 2) bytes[at] = 1;
    at = end;
  }
  return at;
}

/**
 * Returns the length of the first line of a terminal's output, or of its first piece if the engine has split it; 0 if that is incomplete.
 * All pieces of a line have the same timestamp.
 */
function pieceEnd(bytes: Buffer, hasDetails: boolean): number {
  const lineEnd = bytes.indexOf(newline) + 1;
  const hasNewline = lineEnd > 0;
  const lineLength = hasNewline ? lineEnd : bytes.length;
  // The engine splits only lines that reach `pieceBytes` (16 KiB).
  if (lineLength < pieceBytes) return lineEnd;

  // Each piece has a prefix: the timestamp and, with `--details`, the attributes. The next piece begins where the timestamp repeats.
  const timestamp = bytes.subarray(0, bytes.indexOf(' ') + 1);
  const prefixLength = hasDetails ? bytes.indexOf(' ', timestamp.length) + 1 : timestamp.length;
  const pieceLength = prefixLength + pieceBytes;
  if (timeOf(timestamp)) {
    const nextPieceStart = bytes.subarray(0, lineLength).indexOf(timestamp, pieceLength);
    if (nextPieceStart > 0) return nextPieceStart;
  }
  if (hasNewline) return lineEnd;

  const isExactlyOnePiece = bytes.length === pieceLength;
  const isTooLongToBuffer = bytes.length >= limits.logFrameBytesMax;
  return isExactlyOnePiece || isTooLongToBuffer ? bytes.length : 0;
}

/** Wraps a terminal's raw output in frames, one for each line or piece of a line. */
export async function* framedLines(
  stream: AsyncIterable<Buffer>,
  hasDetails = false,
): AsyncGenerator<Uint8Array> {
  let unsent: Buffer = Buffer.alloc(0);
  for await (const bytes of stream) {
    unsent = unsent.length === 0 ? bytes : Buffer.concat([unsent, bytes]);
    let batch: LogChunk[] = [];
    let size = 0;
    for (let end = pieceEnd(unsent, hasDetails); end > 0; end = pieceEnd(unsent, hasDetails)) {
      const data = unsent.subarray(0, end);
      unsent = unsent.subarray(data.length);
      if (size > 0 && size + frameHeaderBytes + data.length > batchBytesMax) {
        yield toFrames(batch);
        batch = [];
        size = 0;
      }
      batch.push({ stream: 'stdout', data });
      size += frameHeaderBytes + data.length;
    }
    if (size > 0) yield toFrames(batch);
  }
  if (unsent.length > 0) yield frame(1, unsent);
}
