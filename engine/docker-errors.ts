import { abortedError, EngineError } from '../actors/agent/ports/executor.ts';
import { startFailureText } from '../domain/model/task-phase.ts';
import { linesOf } from '../lib/lines.ts';
import { jsonFrom } from '../lib/parse-json.ts';

/** An error response of the engine, with its own text. */
export class EngineReply extends EngineError {
  readonly status: number;
  constructor(status: number, message: string, retryable = isEngineShuttingDown(status, message)) {
    super(message, retryable);
    this.status = status;
  }
}

/** Texts with which calls fail while the engine shuts down or containerd is gone. */
const shutdownTexts =
  /shutting down|context canceled|transport is closing|error reading from server|: unavailable/i;

const isEngineShuttingDown = (status: number, message: string): boolean =>
  status === 503 || (status >= 500 && shutdownTexts.test(message));

/** Codes of Node's errors for a missing or lost connection. */
const unreachable: ReadonlySet<unknown> = new Set([
  'ECONNREFUSED',
  'ECONNRESET',
  'EAGAIN',
  'ENOENT',
  'EPIPE',
  'ERR_STREAM_PREMATURE_CLOSE',
]);

/** Converts any failure of a call to the engine into an `EngineError`. */
export function engineError(cause: unknown, scope?: AbortSignal): EngineError {
  if (cause instanceof EngineError) return cause;
  if (scope?.aborted === true) return abortedError();
  const { code, message } = cause as NodeJS.ErrnoException;
  if (unreachable.has(code)) return new EngineError(`the engine is unavailable: ${message}`, true);
  return new EngineError(cause instanceof Error ? message : String(cause), false);
}

/** Reads an error response. The body is `{"message": …}`, or plain text from a proxy. */
export function replyError(status: number, body: string): EngineReply {
  const parsed = jsonFrom(body) as { readonly message?: unknown } | null | undefined;
  const message = typeof parsed?.message === 'string' ? parsed.message : body.trim();
  return new EngineReply(status, message === '' ? `the engine answered ${status}` : message);
}

export const hasStatus = (error: unknown, status: number): boolean =>
  error instanceof EngineReply && error.status === status;

/** Handles a rejection: it returns undefined if the engine does not have the object (404), and rethrows any other error. */
export function ifAbsent(error: unknown): undefined {
  if (!hasStatus(error, 404)) throw error;
}

/** Reads the progress of a pull. Resolves with its error, if it has one. */
export async function progressError(stream: AsyncIterable<Buffer>): Promise<string | undefined> {
  for await (const line of linesOf(stream)) {
    const { error } = JSON.parse(line) as { readonly error?: string };
    if (error !== undefined) return error;
  }
  return undefined;
}

/** Reports whether an error means that the image is missing. Only create fails that way; a missing container is `No such container`. */
export const isMissingImage = (error: unknown): error is EngineReply =>
  error instanceof EngineReply && error.status === 404 && /^no such image/i.test(error.message);

/** Rethrows the error of a start that the engine has refused, with Swarm's wording. */
export function describeStart(error: unknown): never {
  if (!(error instanceof EngineReply) || error.retryable) throw error;
  const remedy = /cannot assign requested address/i.test(error.message)
    ? ". This node does not have the port's address; add a placement constraint for the node that has it"
    : '';
  throw new EngineError(`${startFailureText}: ${error.message}${remedy}`, false);
}
