/** An HTTP error response. */
export class HttpError extends Error {
  override readonly name = 'HttpError';
  readonly status: number;
  /** The header `Natswarm-Reason`. */
  readonly reason: string | undefined;
  constructor(status: number, message: string, reason?: string) {
    super(message);
    this.status = status;
    this.reason = reason;
  }
}

export const isNotFound = (error: unknown): boolean =>
  error instanceof HttpError && error.status === 404;

/** Handles a rejection by turning a 404 into undefined. Other errors are thrown again. */
export function ifNotFound(error: unknown): undefined {
  if (!isNotFound(error)) throw error;
}
