/** Codes by which callers distinguish a user's bad input from a broken cluster. */
export type PkiErrorCode =
  | 'bad-pem'
  | 'bad-der'
  | 'bad-time'
  | 'bad-name'
  | 'bad-key'
  | 'bad-certificate'
  | 'not-a-ca'
  | 'key-mismatch'
  | 'bad-validity'
  | 'bad-request'
  | 'bad-sealed'
  | 'bad-nkey'
  | 'bad-jwt'
  | 'external-ca';

/** Every error that pki throws on bad input. `code` is stable; the message is for people. */
export class PkiError extends Error {
  readonly code: PkiErrorCode;

  constructor(code: PkiErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = 'PkiError';
    this.code = code;
  }
}

/** Returns the result of `make`, or `otherwise` if it throws a `PkiError`. */
export function orElse<T>(otherwise: T, make: () => T): T {
  try {
    return make();
  } catch (error) {
    if (error instanceof PkiError) return otherwise;
    throw error;
  }
}
