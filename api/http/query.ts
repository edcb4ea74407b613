import { errorText } from '../../domain/common/errors.ts';
import { HttpError } from './errors.ts';

/** A query string, parsed like Go's `url.ParseQuery`: invalid pairs are skipped, and the first one is reported. */
export class Query {
  readonly #values = new Map<string, string>();
  #problem: string | undefined;

  constructor(text: string) {
    for (const pair of text.split('&')) {
      if (pair === '') continue;
      try {
        if (pair.includes(';')) throw new Error('invalid semicolon separator in query');
        const at = pair.indexOf('=');
        const key = unescape(at === -1 ? pair : pair.slice(0, at));
        const value = at === -1 ? '' : unescape(pair.slice(at + 1));
        if (!this.#values.has(key)) this.#values.set(key, value);
      } catch (error) {
        this.#problem ??= errorText(error);
      }
    }
  }

  /** Throws Docker's 400 for an invalid query; only some of Docker's routes check it. */
  check(): void {
    if (this.#problem !== undefined) throw new HttpError(400, this.#problem);
  }

  names(): readonly string[] {
    return [...this.#values.keys()];
  }

  /** Returns the first value of a parameter, or '' if it is absent. */
  get(key: string): string {
    return this.#values.get(key) ?? '';
  }

  /** Reads a parameter as Docker's lenient boolean: everything but a few words is true. */
  flag(key: string): boolean {
    return !lenientFalse.has(this.get(key).trim().toLowerCase());
  }

  /** Reads a parameter like Go's ParseBool; absent is false. `withCause` adds Go's own error message, as only some routes do. */
  strictFlag(key: string, withCause: boolean): boolean {
    const value = this.get(key);
    if (value === '' || strictFalse.has(value)) return false;
    if (strictTrue.has(value)) return true;
    const cause = `: strconv.ParseBool: parsing ${JSON.stringify(value)}: invalid syntax`;
    throw new HttpError(400, `invalid value for ${key}: ${value}${withCause ? cause : ''}`);
  }

  /** Reads `?version=`, the version of the object that the client has read. `what` names the object in the error message. */
  version(what: string): number {
    const text = this.get('version');
    const problem = uint64Problem(text);
    if (problem === undefined) return Number(text);
    throw new HttpError(
      400,
      `invalid ${what} version '${text}': strconv.ParseUint: parsing ${JSON.stringify(text)}: ${problem}`,
    );
  }
}

const lenientFalse: ReadonlySet<string> = new Set(['', '0', 'no', 'false', 'none']);
const strictTrue: ReadonlySet<string> = new Set(['1', 't', 'T', 'TRUE', 'true', 'True']);
const strictFalse: ReadonlySet<string> = new Set(['0', 'f', 'F', 'FALSE', 'false', 'False']);
const badEscape = /%(?![0-9a-f]{2}).{0,2}/i;

function unescape(text: string): string {
  const bad = badEscape.exec(text);
  if (bad !== null) throw new Error(`invalid URL escape ${JSON.stringify(bad[0])}`);
  return decodeURIComponent(text.replaceAll('+', ' '));
}

function uint64Problem(text: string): string | undefined {
  if (!/^[0-9]+$/.test(text)) return 'invalid syntax';
  return BigInt(text) >= 2n ** 64n ? 'value out of range' : undefined;
}

const int64Text = /^[+-]?[0-9]+$/;

/** Parses `seconds[.nanoseconds]` to nanoseconds since 1970, or returns undefined for ''. Throws an Error with Go's message. */
export function parseTimestamp(value: string): bigint | undefined {
  if (value === '') return undefined;
  const at = value.indexOf('.');
  const seconds = parseInt64(at === -1 ? value : value.slice(0, at));
  if (at === -1) return seconds * 1_000_000_000n;
  const digits = value.slice(at + 1);
  const fraction = Number(parseInt64(digits)) * 10 ** (9 - digits.length);
  return seconds * 1_000_000_000n + BigInt(Math.trunc(fraction));
}

function parseInt64(text: string): bigint {
  const problem = (why: string): Error =>
    new Error(`strconv.ParseInt: parsing ${JSON.stringify(text)}: ${why}`);
  if (!int64Text.test(text)) throw problem('invalid syntax');
  const value = BigInt(text.replace('+', ''));
  if (value >= 2n ** 63n || value < -(2n ** 63n)) throw problem('value out of range');
  return value;
}
