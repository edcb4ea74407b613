import { EngineError } from '../../actors/agent/ports/executor.ts';
import { EngineReply } from '../../engine/docker-errors.ts';
import { errorText, Fault, type FaultCode } from '../../domain/common/errors.ts';
import { HttpError } from '../../lib/http-error.ts';

export { HttpError };

/** The HTTP status of each fault code (swarm-compat §2.2). */
const statusOf: Readonly<Record<FaultCode, number>> = {
  InvalidArgument: 400,
  FailedPrecondition: 400,
  OutOfRange: 400,
  Unauthenticated: 401,
  PermissionDenied: 403,
  NotFound: 404,
  AlreadyExists: 409,
  Unimplemented: 501,
  Unavailable: 503,
  Unknown: 500,
  Aborted: 500,
  Internal: 500,
  DeadlineExceeded: 500,
  ResourceExhausted: 500,
};

/** Returns an error's HTTP status and message. A manager's fault gets the gRPC wrapper that Docker's users grep for. */
export function describeError(error: unknown): {
  readonly status: number;
  readonly message: string;
} {
  if (error instanceof HttpError || error instanceof EngineReply)
    return { status: error.status, message: error.message };
  if (error instanceof EngineError && error.retryable)
    return { status: 503, message: error.message };
  if (!(error instanceof Fault)) return { status: 500, message: errorText(error) };
  const { code, message, origin } = error;
  const text = origin === 'manager' ? `rpc error: code = ${code} desc = ${message}` : message;
  return { status: statusOf[code], message: text };
}

const codeOf: Readonly<Record<number, FaultCode>> = {
  400: 'InvalidArgument',
  404: 'NotFound',
  409: 'AlreadyExists',
  501: 'Unimplemented',
  503: 'Unavailable',
};

/** Converts an error to the fault that bus clients receive, which has a code instead of an HTTP status. */
export function clientFault(error: unknown): Fault {
  if (error instanceof Fault && error.origin === 'manager') return error;
  const { status, message } = describeError(error);
  return new Fault(
    codeOf[status] ?? 'Unknown',
    message,
    'manager',
    error instanceof Fault ? error.reason : undefined,
  );
}

export const pageNotFound = (): HttpError => new HttpError(404, 'page not found');
