/** Thrown when a request fails. */
export class SwarmError extends Error {
  override readonly name = 'SwarmError';
  /** The gRPC status name, such as `NotFound`, `PermissionDenied`, `InvalidArgument` or `Unavailable`. */
  readonly code: string;
  /**
   * A more specific cause, if known. `too-fast` means that the request was rate-limited, had no effect and can be retried.
   * `client-removed` and `certificate-rejected` come with the code `Unauthenticated`.
   */
  readonly reason: string | undefined;
  constructor(code: string, message: string, reason?: string) {
    super(message);
    this.code = code;
    this.reason = reason;
  }
}

/** Whether the same request may succeed later, without anybody's help. */
export const isPassing = (error: unknown): boolean =>
  error instanceof SwarmError && (error.code === 'Unavailable' || error.reason === 'too-fast');

/** The leader was lost while it had the request, which may or may not have been applied. */
export const isUndecided = (error: unknown): boolean =>
  error instanceof SwarmError && ['lost-leadership', 'no-answer'].includes(error.reason ?? '');

/** A manager has responded, but no leader has. These errors have Swarm's codes, which are not `Unavailable`. */
export const isLeaderless = (error: unknown): boolean =>
  isUndecided(error) || (error instanceof SwarmError && error.reason === 'no-leader');
