/** Go's constants: strings, characters and numbers. The functions return undefined for invalid ones. */
import type { NumberValue } from './nodes.ts';

const simpleEscapes: Readonly<Record<string, number>> = {
  a: 7,
  b: 8,
  f: 12,
  n: 10,
  r: 13,
  t: 9,
  v: 11,
  '\\': 92,
};
/** Matches one escape sequence (`\xFF`, `\377`, `\u00FF`, `\U000000FF` or `\n`), or a run of characters without a backslash. */
const piece = /\\(?:x([\da-fA-F]{2})|([0-7]{3})|u([\da-fA-F]{4})|U([\da-fA-F]{8})|(.))|[^\\]+/gsuy;

/** Returns the bytes of one piece of a quoted text. `delimiter` is the only quote that may be escaped. */
function bytesOf(match: RegExpExecArray, delimiter: string): Uint8Array | undefined {
  const [text, hex, octal, shortUnicode, longUnicode, escapedCharacter] = match;
  if (hex !== undefined) return Uint8Array.of(Number.parseInt(hex, 16));
  if (octal !== undefined) {
    const byte = Number.parseInt(octal, 8);
    return byte > 255 ? undefined : Uint8Array.of(byte);
  }
  const unicode = shortUnicode ?? longUnicode;
  if (unicode !== undefined) return bytesOfCodePoint(Number.parseInt(unicode, 16));
  if (escapedCharacter === undefined) return new TextEncoder().encode(text);
  if (escapedCharacter === delimiter) return new TextEncoder().encode(escapedCharacter);
  const code = Object.hasOwn(simpleEscapes, escapedCharacter)
    ? simpleEscapes[escapedCharacter]
    : undefined;
  return code === undefined ? undefined : Uint8Array.of(code);
}

function bytesOfCodePoint(code: number): Uint8Array | undefined {
  const isSurrogate = code >= 0xd800 && code < 0xe000;
  if (code > 0x10ffff || isSurrogate) return undefined;
  return new TextEncoder().encode(String.fromCodePoint(code));
}

/** Unquotes a text. Invalid UTF-8 becomes U+FFFD. */
function unescape(inside: string, delimiter: string): string | undefined {
  const bytes: number[] = [];
  piece.lastIndex = 0;
  while (piece.lastIndex < inside.length) {
    const match = piece.exec(inside);
    const pieceBytes = match === null ? undefined : bytesOf(match, delimiter);
    if (pieceBytes === undefined) return undefined;
    for (const byte of pieceBytes) bytes.push(byte);
  }
  return new TextDecoder().decode(Uint8Array.from(bytes));
}

/** Returns the text of a string literal in double quotes or backquotes. */
export const unquote = (source: string): string | undefined =>
  source.startsWith('`')
    ? source.slice(1, -1).replaceAll('\r', '')
    : unescape(source.slice(1, -1), '"');

/** Parses a character constant into its code point, which is an integer, or returns why it is invalid. */
export function runeOf(source: string): NumberValue | BadRune {
  const text = unescape(source.slice(1, -1), "'");
  const [first, ...more] = text ?? '';
  if (first === undefined) return 'invalid syntax';
  if (more.length > 0) return 'malformed character constant';
  return { type: 'int', value: BigInt(first.codePointAt(0) ?? 0) };
}

// In all of Go's numbers, an underscore may separate digits.
const digits = String.raw`\d(?:_?\d)*`;
/** Captures the sign, and then the digits in one of four groups: hexadecimal, binary, octal or decimal. */
const integer =
  /^([+-]?)(?:0[xX]((?:_?[\da-fA-F])+)|0[bB]((?:_?[01])+)|0(?:[oO]_?|_)?([0-7](?:_?[0-7])*)|(0|[1-9](?:_?\d)*))$/;
const decimalFloat = new RegExp(
  `^[+-]?(?:${digits}(?:\\.(?:${digits})?)?|\\.${digits})(?:[eE][+-]?${digits})?$`,
);
/** Captures the sign, whole part, fraction and binary exponent of a number such as `0x1.8p3`. */
const hexFloat =
  /^([+-]?)0[xX]((?:_?[\da-fA-F])*)(?:\.((?:[\da-fA-F]_?)*))?[pP]([+-]?\d(?:_?\d)*)$/;

function integerOf(source: string): bigint | undefined {
  const match = integer.exec(source);
  if (match === null) return undefined;
  const [, sign, hex, binary, octal, decimal] = match;
  let inJavaScript = decimal ?? '';
  if (hex) inJavaScript = `0x${hex}`;
  else if (binary) inJavaScript = `0b${binary}`;
  else if (octal) inJavaScript = `0o${octal}`;
  const size = BigInt(inJavaScript.replaceAll('_', ''));
  return sign === '-' ? -size : size;
}

function floatOf(source: string): number | undefined {
  if (decimalFloat.test(source)) return Number(source.replaceAll('_', ''));
  const match = hexFloat.exec(source);
  if (match === null) return undefined;
  const [, sign, whole = '', fraction = '', exponent = ''] = match.map((s) =>
    s?.replaceAll('_', ''),
  );
  if (whole + fraction === '') return undefined;
  const size = Number(`0x${whole}${fraction}`) * 2 ** (Number(exponent) - 4 * fraction.length);
  return sign === '-' ? -size : size;
}

const int64 = { min: -(2n ** 63n), max: 2n ** 63n - 1n, unsignedMax: 2n ** 64n - 1n } as const;

type BadRune = 'invalid syntax' | 'malformed character constant';
type BadNumber = 'integer overflow' | 'illegal number syntax';

/** Parses a number in Go's syntax, or returns why it is invalid. One with a point or an exponent is a float, even if it is whole. */
export function numberOf(source: string): NumberValue | BadNumber {
  const value = integerOf(source);
  if (value !== undefined) {
    if (value >= int64.min && value <= int64.max) return { type: 'int', value };
    // Go's parser accepts an integer that fits only into a uint64. The error comes when the template uses it.
    const fitsUint64 = value > 0n && value <= int64.unsignedMax && !source.startsWith('+');
    if (fitsUint64) return { type: 'overflow' };
  }
  const float = floatOf(source);
  if (float === undefined)
    return value === undefined ? 'illegal number syntax' : 'integer overflow';
  if (!Number.isFinite(float)) return 'illegal number syntax';
  const hasPointOrExponent = /[.eEpP]/.test(source);
  return hasPointOrExponent ? { type: 'float64', value: float } : 'integer overflow';
}
