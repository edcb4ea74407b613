/** Thrown when a request fails. */
export class SwarmError extends Error {
  override readonly name = 'SwarmError';
  /** The gRPC status name, such as `NotFound`, `PermissionDenied`, `InvalidArgument` or `Unavailable`. */
  readonly code: string;
  /** A more specific cause, if known. `too-fast` means that the request was rate-limited, had no effect and can be retried. */
  readonly reason: string | undefined;
  constructor(code: string, message: string, reason?: string) {
    super(message);
    this.code = code;
    this.reason = reason;
  }
}
