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
