import { isLeaderless } from '../domain/common/fault-reasons.ts';

const brand = Symbol.for('natswarm.SwarmError');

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

  /** @internal JSON would omit the message, which a persisted snapshot needs. */
  toJSON(): object {
    return { name: this.name, code: this.code, reason: this.reason, message: this.message };
  }
  /** @internal */
  get [brand](): true {
    return true;
  }
  /** @internal One process may load several builds of this class: the ES module, CommonJS and the one for browsers. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    return this === SwarmError ? brand in Object(value) : super[Symbol.hasInstance](value);
  }
}

/** Reports whether the same request may succeed later without intervention. */
export const isTransient = (error: unknown): boolean =>
  error instanceof SwarmError && (error.code === 'Unavailable' || error.reason === 'too-fast');

export const hasCode = (error: unknown, ...codes: readonly string[]): boolean =>
  error instanceof SwarmError && codes.includes(error.code);

/** Reports whether a request failed because no manager or no leader responded. */
export const isOutage = (error: unknown): boolean =>
  hasCode(error, 'Unavailable') || isLeaderless(error);
