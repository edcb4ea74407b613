import { JetStreamError } from '@nats-io/jetstream';
import { errors } from 'nats';
import { errorText } from '../../domain/common/errors.ts';
import { BusError } from '../ports.ts';

/** Returns the innermost cause of an error. NATS' packages wrap errors once or twice. */
export const rootCause = (error: unknown): unknown =>
  error instanceof Error && error.cause instanceof Error ? rootCause(error.cause) : error;

/** Returns the status code that JetStream sent instead of a record, if any. The package does not export the class of such errors. */
export const statusOf = (error: unknown): unknown =>
  error instanceof JetStreamError && 'code' in error ? error.code : undefined;

/** Converts an error of NATS' packages to a `BusError`. */
export function toBusError(error: unknown): BusError {
  const cause = rootCause(error);
  if (cause instanceof BusError) return cause;
  const message = errorText(cause);
  if (cause instanceof errors.TimeoutError) return new BusError('timeout', message);
  const status = statusOf(cause);
  if (cause instanceof errors.NoRespondersError || status === 503)
    return new BusError('no-responder', message);
  if (
    cause instanceof errors.PermissionViolationError ||
    cause instanceof errors.InvalidArgumentError ||
    status !== undefined
  )
    return new BusError('refused', message);
  return new BusError('disconnected', message);
}

/** The state log or JetStream is in an unexpected state, so nothing may be written to the log. */
export class LogError extends Error {
  override readonly name = 'LogError';
}

/** The nats-server child process could not be started, or is unusable. */
export class ServerError extends Error {
  override readonly name = 'ServerError';
  readonly code: 'port-taken' | 'too-old' | 'in-use' | 'not-ready' | 'failed';
  constructor(code: ServerError['code'], message: string) {
    super(message);
    this.code = code;
  }
}
