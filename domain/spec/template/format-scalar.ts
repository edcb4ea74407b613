/** Prints strings and numbers as Go's fmt does. A "verb" is a directive's letter, such as the `d` of `%5d`. */
import { formatG, quote } from '../go-text.ts';
import { CallError, unsupported } from './error.ts';
import { codePoint } from './lex.ts';
import { charactersOf, utf8Bytes, type Value } from './value.ts';

/** The modifiers of one printf directive, such as `%-8.2f`. */
export interface Directive {
  /** Any of the characters `-+# 0`, in any order. */
  readonly flags: string;
  readonly width: number | undefined;
  readonly precision: number | undefined;
  /** Set for `%#v`, which writes values in Go syntax. The `#` is then removed from `flags`. */
  readonly goSyntax?: boolean;
  /** Set for `%+v`, which names the fields of structs. The `+` is then removed from `flags`. */
  readonly fieldNames?: boolean;
}

const hasFlag = ({ flags }: Directive, flag: string): boolean => flags.includes(flag);

/** Returns the sign of a number that is not negative, which only the flags `+` and space ask for. */
function positiveSign(format: Directive): string {
  if (hasFlag(format, '+')) return '+';
  return hasFlag(format, ' ') ? ' ' : '';
}

/** Pads a text to the directive's width, in characters. The flag `0` pads with zeros, and `-` pads on the right. */
export function pad(text: string, format: Directive): string {
  return padWith(hasFlag(format, '0') ? '0' : ' ', text, format);
}

/** Pads a text without regard to the flag `0`, for numbers whose zeros belong after the sign or prefix. */
const padWithSpaces = (text: string, format: Directive): string => padWith(' ', text, format);

function padWith(leftFill: string, text: string, format: Directive): string {
  const missing = (format.width ?? 0) - charactersOf(text).length;
  if (missing <= 0) return text;
  if (hasFlag(format, '-')) return text + ' '.repeat(missing);
  return leftFill.repeat(missing) + text;
}

const hex = (byte: number): string => byte.toString(16).padStart(2, '0');

/** Formats a text's bytes in hexadecimal. The flag space separates the bytes, and `#` adds `0x`. */
function formatHex(text: string, verb: 'x' | 'X', format: Directive): string {
  const { precision } = format;
  const bytes = Array.from(utf8Bytes(text).slice(0, precision), hex);
  const prefix = hasFlag(format, '#') && bytes.length > 0 ? '0x' : '';
  const joined = hasFlag(format, ' ')
    ? bytes.map((byte) => prefix + byte).join(' ')
    : prefix + bytes.join('');
  return pad(verb === 'X' ? joined.toUpperCase() : joined, format);
}

/** Reports whether a text can be written in backquotes, which allow neither backquotes nor control characters except tabs. */
const canBackquote = (text: string): boolean => !/[`\uFEFF]|(?!\t)\p{Cc}/u.test(text);

const asciiOnly = (quoted: string): string =>
  quoted.replaceAll(/[^\0-\x7f]/gu, (character) => {
    const code = (character.codePointAt(0) ?? 0).toString(16);
    return code.length > 4 ? `\\U${code.padStart(8, '0')}` : `\\u${code.padStart(4, '0')}`;
  });

function formatQuoted(text: string, format: Directive): string {
  if (hasFlag(format, '#') && canBackquote(text)) return pad(`\`${text}\``, format);
  return pad(hasFlag(format, '+') ? asciiOnly(quote(text)) : quote(text), format);
}

/** Formats a string, or returns undefined if the verb does not apply to strings. */
export function formatString(whole: string, verb: string, format: Directive): string | undefined {
  const { precision } = format;
  const text = precision === undefined ? whole : charactersOf(whole).slice(0, precision).join('');
  switch (verb) {
    case 'v':
      return format.goSyntax === true ? formatQuoted(text, format) : pad(text, format);
    case 's':
      return pad(text, format);
    case 'q':
      return formatQuoted(text, format);
    case 'x':
    case 'X':
      return formatHex(whole, verb, format);
    default:
      return undefined;
  }
}

const bases: Readonly<Record<string, number>> = { b: 2, o: 8, O: 8, d: 10, v: 10, x: 16, X: 16 };
const prefixes: Readonly<Record<string, string>> = { b: '0b', o: '0', x: '0x', X: '0X' };

/** Returns a number's digits, with the leading zeros that the precision, or else the flag `0`, asks for. */
function digitsOf(magnitude: bigint, verb: string, format: Directive, signLength: number): string {
  let digits = magnitude.toString(bases[verb]);
  if (verb === 'X') digits = digits.toUpperCase();
  const fillsWithZeros =
    hasFlag(format, '0') && !hasFlag(format, '-') && format.width !== undefined;
  const length = format.precision ?? (fillsWithZeros ? (format.width ?? 0) - signLength : 0);
  return digits.padStart(length, '0');
}

/** Formats an integer as the character with that code point: bare for `%c`, and in single quotes for `%q`. */
function formatCharacter(value: bigint, verb: string, format: Directive): string {
  const isRune = value >= 0n && value <= 0x10ffffn && !(value >= 0xd800n && value < 0xe000n);
  const character = String.fromCodePoint(isRune ? Number(value) : 0xfffd);
  if (verb === 'c') return pad(character, format);
  const single = quote(character).slice(1, -1).replaceAll('\\"', '"').replaceAll("'", "\\'");
  const ascii = hasFlag(format, '+') ? asciiOnly(single) : single;
  return pad(`'${ascii}'`, format);
}

/** Formats an integer, or returns undefined if the verb does not apply to integers. */
export function formatInteger(
  { value, type }: Extract<Value, { kind: 'int' }>,
  verb: string,
  format: Directive,
): string | undefined {
  if (verb === 'c' || verb === 'q') return formatCharacter(value, verb, format);
  if (verb === 'U') return formatUnicode(value, format);
  if (!Object.hasOwn(bases, verb)) return undefined;
  const isGoSyntaxByte = format.goSyntax === true && type === 'uint8';
  const shownVerb = isGoSyntaxByte ? 'x' : verb;
  if (format.precision === 0 && value === 0n) return ' '.repeat(format.width ?? 0);
  const isNegative = value < 0n;
  const sign = isNegative ? '-' : positiveSign(format);
  const digits = digitsOf(isNegative ? -value : value, shownVerb, format, sign.length);
  const prefix = isGoSyntaxByte ? '0x' : prefixOf(shownVerb, digits, format);
  return padWithSpaces(sign + prefix + digits, format);
}

/** Returns the prefix that names the base, such as `0x`. Only `%O` and the flag `#` ask for one. */
function prefixOf(verb: string, digits: string, format: Directive): string {
  if (verb === 'O') return '0o';
  if (!hasFlag(format, '#') || (verb === 'o' && digits.startsWith('0'))) return '';
  return prefixes[verb] ?? '';
}

/** Formats an integer for `%U`, as `U+0041`. The flag `#` adds the character: `U+0041 'A'`. */
function formatUnicode(value: bigint, format: Directive): string {
  const code = (value < 0n ? value + 2n ** 64n : value).toString(16).toUpperCase();
  const text = `U+${code.padStart(Math.max(4, format.precision ?? 4), '0')}`;
  const character = value >= 0n && value <= 0x10ffffn ? String.fromCodePoint(Number(value)) : '';
  // `codePoint` quotes a character only if it is printable.
  const showsCharacter = hasFlag(format, '#') && codePoint(character || '\0').includes("'");
  return padWithSpaces(showsCharacter ? `${text} '${character}'` : text, format);
}

/** Pads the exponent of a number in scientific notation to at least two digits, as Go does. */
const exponential = (text: string): string => text.replace(/e([+-])(\d)$/, 'e$10$2');

/** Formats a number for `%g`: in scientific notation if its exponent is large or very small, and without trailing zeros. */
function general(x: number, precision: number | undefined): string {
  if (precision === undefined) return formatG(x);
  const digits = precision || 1;
  const exponent = Number(x.toExponential(digits - 1).split('e')[1]);
  if (exponent < -4 || exponent >= digits)
    // oxlint-disable-next-line regex/linear-time -- toExponential returns at most 101 digits
    return exponential(x.toExponential(digits - 1)).replace(/\.?0*(?=e)/, '');
  const fixed = x.toFixed(Math.max(0, digits - 1 - exponent));
  // oxlint-disable-next-line regex/linear-time -- toFixed returns at most 121 digits
  return fixed.includes('.') ? fixed.replace(/\.?0*$/, '') : fixed;
}

/** Formats a float, or returns undefined if the verb does not apply to floats. Throws for `%x`, `%X` and `%b`, which are not supported. */
export function formatFloat(value: number, verb: string, format: Directive): string | undefined {
  const text = unsignedFloatText(Math.abs(value), verb, format.precision);
  if (text === undefined) return undefined;
  const isNegative = value < 0 || Object.is(value, -0);
  const sign = isNegative ? '-' : positiveSign(format);
  const unsigned = verb === 'E' || verb === 'G' ? text.toUpperCase() : text;
  const fillsWithZeros = hasFlag(format, '0') && !hasFlag(format, '-');
  if (fillsWithZeros) return sign + unsigned.padStart((format.width ?? 0) - sign.length, '0');
  return pad(sign + unsigned, format);
}

function unsignedFloatText(
  magnitude: number,
  verb: string,
  precision: number | undefined,
): string | undefined {
  // JavaScript prints at most 100 decimal places.
  const places = Math.min(precision ?? 6, 100);
  const lower = verb.toLowerCase();
  if (lower === 'e') return exponential(magnitude.toExponential(places));
  if (lower === 'f') return magnitude.toFixed(places);
  if (lower === 'g' || verb === 'v') return general(magnitude, precision);
  if (lower === 'x' || verb === 'b') throw new CallError(unsupported(`%${verb} of a float is`));
  return undefined;
}
