/** The syntax of secrets with `NAME=VALUE` lines: those of backups and of alert targets. Nothing is expanded. */

export interface EnvLine {
  /** The line number, starting at 1. */
  readonly number: number;
  /** The variable's name; undefined if the line is not an assignment. */
  readonly name: string | undefined;
  /** The text after `=`, or the whole line. It still has its quotes and its comment. */
  readonly raw: string;
}

/**
 * Splits the text into its assignments and other lines. It skips blank lines, comments, and the lone quote that closes a multi-line
 * certificate. `trim` also removes a BOM.
 */
export const envLines = (text: string, lineEnd = /(?<!\r)\r*\n|\r/): readonly EnvLine[] =>
  text.split(lineEnd).flatMap((whole, i) => {
    const line = whole.trim();
    if (/^(#|["']?$)/.test(line)) return [];
    const [, name, raw = line] = /^(?:export )?(\w+) ?=(.*)$/s.exec(line) ?? [];
    return { number: i + 1, name, raw };
  });

/**
 * Returns a value without its quotes and its comment. As in a shell, a comment begins with `#` after a space, outside of quotes:
 * `"a #b" # note` is `a #b`, and `a#b # note` is `a#b`.
 */
export function envValue(raw: string): string {
  const insideQuotes = quotedValue.exec(raw)?.[2];
  return insideQuotes ?? raw.replace(valueWithComment, '$1').trim();
}

// A value can contain U+2028, which `.` does not match. In both patterns, `(?=.*$)` tests for that once, instead of at each `#`.
// If it does, only the last quote before it can close the value, and only a `#` after it can begin a comment.

/** Matches a value in quotes, optionally followed by a comment. Group 2 is the text between the quotes. */
const quotedValue = /^\s*(["'])((?=.*$).*?|(?=(.*)\1)\3)\1(\s+#.*)?$/;
/** Matches an unquoted value that is followed by a comment. Group 1 is the text before the comment. */
const valueWithComment = /(?<!.)(?=.*$)(.*?)(?<=\s)#.*/;

/** Returns a value as earlier versions read it: without its quotes, but with a comment as part of the value. */
export const unquoted = (raw: string): string => raw.replace(/^(["'])(.*)\1$/, '$2');
