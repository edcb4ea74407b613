/**
 * Splits a template into tokens, by the lexical rules of Go's text/template.
 *
 * A template alternates between plain text and "actions", which are the parts from `{{` to `}}`. A delimiter may have a "trim marker",
 * as in `{{- ` and ` -}}`, which removes the white space from the text beside it. The lexer does not throw: it stops at the first error,
 * and leaves an `error` token for the parser to report.
 */
import { quote } from '../go-text.ts';
import { charactersOf, utf8Bytes } from './value.ts';

const keywords = [
  'block',
  'break',
  'continue',
  'define',
  'else',
  'end',
  'if',
  'nil',
  'range',
  'template',
  'with',
] as const;
type Keyword = (typeof keywords)[number];
const keywordSet: ReadonlySet<string> = new Set(keywords);

export type TokenKind =
  | Keyword
  | 'text'
  | '{{'
  | '}}'
  | 'space'
  | '='
  | ':='
  | '|'
  | '('
  | ')'
  | 'string'
  | 'char'
  | 'number'
  | 'complex'
  | 'variable'
  | 'field'
  | 'dot'
  | 'identifier'
  | 'bool'
  | 'other'
  | 'end of file'
  | 'error';

export interface Token {
  readonly kind: TokenKind;
  /** The token's source text, or the message of an `error` token. */
  readonly text: string;
  /** Offset in the template. */
  readonly at: number;
  /** The line number, starting at 1. */
  readonly line: number;
}

/** Returns a template's tokens. The last one is the end of the file or an error. */
export const tokensOf = (source: string): readonly Token[] => new Lexer(source).run();

/** Returns how the parser's error messages name a token. */
export function describeToken({ kind, text }: Token): string {
  if (kind === 'end of file') return 'EOF';
  if (kind === 'error') return text;
  if (keywordSet.has(kind)) return `<${text}>`;
  if (kind === 'dot') return '<.>';
  const isLong = utf8Bytes(text).length > 10;
  return isLong ? `${quote(charactersOf(text).slice(0, 10).join(''))}...` : quote(text);
}

const word = /[\p{L}\p{Nd}_]*/uy;
const space = /[ \t\r\n]+/y;
const quoted = /"(?:[^"\\\n]|\\[^\n])*"/y;
const rawQuoted = /`[^`]*`/y;
const character = /'(?:[^'\\\n]|\\[^\n])*'/y;
/** Matches more numbers than Go accepts; literal.ts refuses the rest. */
const number =
  /[+-]?(?:0[xX][\da-fA-F_]*(?:\.[\da-fA-F_]*)?(?:[pP][+-]?[\d_]*)?|0[oO][0-7_]*(?:\.[0-7_]*)?|0[bB][01_]*(?:\.[01_]*)?|[\d_]*(?:\.[\d_]*)?(?:[eE][+-]?[\d_]*)?)i?/y;

/** The characters that are tokens by themselves. Such a token's kind is the character. */
const signs: ReadonlySet<string> = new Set(['=', '|', '(', ')']);

/** Returns the match of a sticky pattern at an offset, or undefined if there is none. */
function matchAt(pattern: RegExp, source: string, at: number): string | undefined {
  pattern.lastIndex = at;
  return pattern.exec(source)?.[0];
}

/** The length of `{{` and `}}`, of a trim marker with its space, and of both together. */
const bracesLength = 2;
const markerLength = 2;
const trimmingDelimiterLength = bracesLength + markerLength;

/** Reads one template once. Each `#read…` method consumes source text, and returns whether the lexer may continue. */
class Lexer {
  readonly tokens: Token[] = [];
  readonly #source: string;
  /** The offset of the first unread character, and its line. */
  #at = 0;
  #line = 1;
  /** The number of open parentheses in the current action. */
  #openParens = 0;

  constructor(source: string) {
    this.#source = source;
  }

  run(): readonly Token[] {
    let mayContinue = true;
    while (mayContinue) mayContinue = this.#readText() && this.#readAction();
    return this.tokens;
  }

  /** Reads the text up to the next action. Returns false at the end of the template. */
  #readText(): boolean {
    const open = this.#source.indexOf('{{', this.#at);
    const end = open === -1 ? this.#source.length : open;
    const whole = this.#source.slice(this.#at, end);
    const text = this.#hasTrimMarker(end + bracesLength)
      ? whole.replace(/(?<![ \t\r\n])[ \t\r\n]+$/, '')
      : whole;
    if (text !== '') this.#push('text', text.length);
    this.#skip(end - this.#at);
    if (open === -1) this.#push('end of file', 0);
    return open !== -1;
  }

  /** Reads an action, from `{{` to `}}`. Returns false after an error. */
  #readAction(): boolean {
    const isTrimming = this.#hasTrimMarker(this.#at + bracesLength);
    const contentStart = this.#at + (isTrimming ? trimmingDelimiterLength : bracesLength);
    if (this.#source.startsWith('/*', contentStart)) return this.#readComment(contentStart);
    this.#push('{{', bracesLength);
    if (isTrimming) this.#skip(markerLength);
    this.#openParens = 0;
    for (;;) {
      const closingLength = this.#closingDelimiterLength(this.#at);
      if (closingLength !== 0) return this.#readClosingDelimiter(closingLength);
      if (this.#at >= this.#source.length) return this.#fail('unclosed action');
      if (!this.#readToken()) return false;
    }
  }

  /** Reports whether the `- ` of `{{- ` is at this offset. */
  #hasTrimMarker(at: number): boolean {
    return /^-[ \t\r\n]/.test(this.#source.slice(at, at + markerLength));
  }

  /** Returns the length of the closing delimiter at an offset, including its trim marker, or 0 if there is none. */
  #closingDelimiterLength(at: number): number {
    if (this.#source.startsWith('}}', at)) return bracesLength;
    const ahead = this.#source.slice(at, at + trimmingDelimiterLength);
    return /^[ \t\r\n]-\}\}/.test(ahead) ? trimmingDelimiterLength : 0;
  }

  #readClosingDelimiter(length: number): boolean {
    if (this.#openParens > 0) return this.#fail('unclosed left paren');
    const isTrimming = length === trimmingDelimiterLength;
    if (isTrimming) this.#skip(markerLength);
    this.#push('}}', bracesLength);
    if (isTrimming) this.#skipSpace();
    return true;
  }

  /** Reads an action that is a comment, which yields no token. */
  #readComment(commentStart: number): boolean {
    this.#skip(commentStart - this.#at);
    const endMark = this.#source.indexOf('*/', commentStart + '/*'.length);
    if (endMark === -1) return this.#fail('unclosed comment');
    const commentEnd = endMark + '*/'.length;
    const closingLength = this.#closingDelimiterLength(commentEnd);
    if (closingLength === 0) return this.#fail('comment ends before closing delimiter');
    this.#skip(commentEnd + closingLength - this.#at);
    if (closingLength === trimmingDelimiterLength) this.#skipSpace();
    return true;
  }

  /** Reads one token inside an action. Returns false after an error. */
  #readToken(): boolean {
    const source = this.#source;
    const first = String.fromCodePoint(source.codePointAt(this.#at) ?? 0);
    if (' \t\r\n'.includes(first)) return this.#readSpace();
    if (signs.has(first)) return this.#readSign(first as '=' | '|' | '(' | ')');
    if (first === ':')
      return source[this.#at + 1] === '=' ? this.#push(':=', 2) : this.#fail('expected :=');
    if (first === '"') return this.#readLiteral('string', quoted, 'unterminated quoted string');
    if (first === '`')
      return this.#readLiteral('string', rawQuoted, 'unterminated raw quoted string');
    if (first === "'")
      return this.#readLiteral('char', character, 'unterminated character constant');
    if (first === '$') return this.#readName('variable', 1);
    if (first === '.' && !/\d/.test(source[this.#at + 1] ?? '')) return this.#readName('field', 1);
    if (/[.+\-\d]/.test(first)) return this.#readNumber();
    if (/[\p{L}\p{Nd}_]/u.test(first)) return this.#readName('identifier', 0);
    if (first >= ' ' && first <= '~') return this.#push('other', 1);
    return this.#fail(`unrecognized character in action: ${codePoint(first)}`);
  }

  /** Reads white space, except for a last space that belongs to a closing trim marker. */
  #readSpace(): true {
    const run = matchAt(space, this.#source, this.#at) ?? '';
    const last = this.#at + run.length - 1;
    const endsInMarker = this.#closingDelimiterLength(last) === trimmingDelimiterLength;
    return this.#push('space', endsInMarker ? run.length - 1 : run.length);
  }

  #readSign(sign: '=' | '|' | '(' | ')'): boolean {
    if (sign === '(') this.#openParens += 1;
    if (sign === ')') this.#openParens -= 1;
    return this.#openParens < 0 ? this.#fail('unexpected right paren') : this.#push(sign, 1);
  }

  #readLiteral(kind: TokenKind, pattern: RegExp, errorMessage: string): boolean {
    const text = matchAt(pattern, this.#source, this.#at);
    return text === undefined ? this.#fail(errorMessage) : this.#push(kind, text.length);
  }

  /** Reads a name that follows `prefix` characters. `.` and `$` alone are tokens too. */
  #readName(kind: 'variable' | 'field' | 'identifier', prefix: number): boolean {
    const name = matchAt(word, this.#source, this.#at + prefix) ?? '';
    const end = this.#at + prefix + name.length;
    if (!this.#isTerminated(end)) {
      const next = String.fromCodePoint(this.#source.codePointAt(end) ?? 0);
      return this.#fail(`bad character ${codePoint(next)}`);
    }
    const length = end - this.#at;
    if (name === '' && kind === 'field') return this.#push('dot', length);
    if (kind !== 'identifier') return this.#push(kind, length);
    if (keywordSet.has(name)) return this.#push(name as Keyword, length);
    return this.#push(name === 'true' || name === 'false' ? 'bool' : 'identifier', length);
  }

  /** Reports whether a name may end before this offset. */
  #isTerminated(at: number): boolean {
    const next = this.#source[at];
    return (
      next === undefined || ' \t\r\n.,|:)('.includes(next) || this.#closingDelimiterLength(at) !== 0
    );
  }

  /** Reads a number. A sign directly after it begins the imaginary part of a complex number, such as `1+2i`. */
  #readNumber(): boolean {
    const first = matchAt(number, this.#source, this.#at) ?? '';
    let end = this.#at + first.length;
    const failWithBadSyntax = (): false => {
      const [next = ''] = matchAt(word, this.#source, end) ?? '';
      return this.#fail(`bad number syntax: ${quote(this.#source.slice(this.#at, end) + next)}`);
    };
    if (matchAt(word, this.#source, end) !== '') return failWithBadSyntax();
    if (!'+-'.includes(this.#source[end] ?? ' ')) return this.#push('number', first.length);
    const second = matchAt(number, this.#source, end) ?? '';
    end += second.length;
    if (matchAt(word, this.#source, end) !== '' || !second.endsWith('i'))
      return failWithBadSyntax();
    return this.#push('complex', end - this.#at);
  }

  /** Consumes the next `length` characters as one token. */
  #push(kind: TokenKind, length: number): true {
    const text = this.#source.slice(this.#at, this.#at + length);
    this.tokens.push({ kind, text, at: this.#at, line: this.#line });
    this.#skip(length);
    return true;
  }

  #skipSpace(): void {
    this.#skip(matchAt(space, this.#source, this.#at)?.length ?? 0);
  }

  #skip(length: number): void {
    for (let i = this.#at; i < this.#at + length; i += 1)
      if (this.#source[i] === '\n') this.#line += 1;
    this.#at += length;
  }

  #fail(message: string): false {
    this.tokens.push({ kind: 'error', text: message, at: this.#at, line: this.#line });
    return false;
  }
}

/** Formats a character like Go's `%#U`. */
export function codePoint(character: string): string {
  const code = (character.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, '0');
  return /\p{C}|(?! )\p{Z}/u.test(character) ? `U+${code}` : `U+${code} '${character}'`;
}
