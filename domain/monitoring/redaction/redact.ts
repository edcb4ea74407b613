/**
 * Removes the values of a spec from an error, because they may contain passwords.
 *
 * The engine and its plugins quote, escape, split, reorder, uppercase and truncate values, so texts are compared word by word. A *match*
 * is a sequence of the error's words that are also adjacent in a value. It is redacted if any of these applies:
 *
 * - One of its words is neither common in errors, nor a small number, nor part of a public name.
 * - It has the form of an option, such as `password=file` or `--password file`.
 * - It is in quotes, and is not a public name.
 *
 * Any other match is a coincidence. Redacting it would garble the error, and would reveal the value to those who know the error.
 */
import { commonWords } from './common-words.ts';

export interface PrivateValue {
  /** The name that the error shows in place of the value. */
  readonly field: string;
  readonly text: string;
}

interface Word {
  /** The word in lower case. */
  readonly key: string;
  readonly start: number;
  readonly end: number;
}

interface Match {
  readonly field: string;
  readonly words: Word[];
}

/** Escapes of Go, JSON and URLs separate words, as the characters that they stand for do. */
const escapeForm = /\\+(?:x[\da-f]{2}|u[\da-f]{4}|U[\da-f]{8}|[abfnrtv])?|%[0-7][\dA-Fa-f]/u;
/** A word consists of letters and digits, or of symbols that are not punctuation. */
const wordForm = /(?:[\p{L}\p{N}\p{M}]|%[89A-F][\dA-F])+|[^\p{L}\p{N}\s"'`\\:;,./=()[\]<>-]{2,}/u;
// oxlint-disable-next-line regex/linear-time -- both parts are checked above
const tokenForm = new RegExp(`${escapeForm.source}|(${wordForm.source})`, 'gu');

/** A word that was truncated, or joined with another one, is recognized by this many consecutive characters. */
const fragmentLength = 6;
/** The lengths at which the start of a word is recognized by itself. The engine splits a size after its last digit, for example. */
const prefixLengths = [3, 4, 5] as const;
/** The longest run of symbols or quotes that is examined on each side of a match. */
const marginLength = 8;

export const placeholderOf = (field: string): string => `[redacted ${field}]`;

/**
 * Returns the error with each private value replaced by a placeholder that names its field.
 * @param names Texts that are public although a value may contain them too, such as the name of the image.
 */
export function redact(
  error: string,
  values: readonly PrivateValue[],
  names: readonly string[] = [],
): string {
  const publicWords = new Set(names.flatMap(wordsOf).map(({ key }) => key));
  const isOrdinary = ({ key }: Word): boolean =>
    commonWords.has(key) || publicWords.has(key) || /^\d{1,3}$/.test(key);
  const index = indexOf(values, isOrdinary);
  const isPrivate = ({ words }: Match): boolean =>
    !words.every(isOrdinary) ||
    isOption(error, words) ||
    (isQuoted(error, words) && !words.every(({ key }) => publicWords.has(key)));
  return replace(error, matchesIn(error, index, isOrdinary).filter(isPrivate));
}

function wordsOf(text: string): readonly Word[] {
  return [...text.matchAll(tokenForm)].flatMap(({ 1: word, index: start }) =>
    word === undefined ? [] : { key: decoded(word).toLowerCase(), start, end: start + word.length },
  );
}

/** Decodes the percent escapes that URLs have for letters outside of ASCII. */
function decoded(word: string): string {
  return word.includes('%') ? (new URLSearchParams(`=${word}`).get('') ?? word) : word;
}

const fragmentsOf = ({ key }: Word): readonly string[] =>
  Array.from({ length: key.length - fragmentLength + 1 }, (_, i) =>
    key.slice(i, i + fragmentLength),
  );

const prefixesOf = ({ key }: Word): readonly string[] =>
  prefixLengths.map((length) => key.slice(0, length));

const pairOf = (first: Word, second: Word): string => `${first.key} ${second.key}`;

/** Maps the words of the values, their pairs of adjacent words, and the fragments of unusual words to the first field that has them. */
function indexOf(
  values: readonly PrivateValue[],
  isOrdinary: (word: Word) => boolean,
): ReadonlyMap<string, string> {
  const index = new Map<string, string>();
  for (const { field, text } of values) {
    let previous: Word | undefined;
    for (const word of wordsOf(text)) {
      const pair = previous ? [pairOf(previous, word)] : [];
      const fragments = isOrdinary(word) ? [] : [...prefixesOf(word), ...fragmentsOf(word)];
      for (const key of [word.key, ...pair, ...fragments])
        if (!index.has(key)) index.set(key, field);
      previous = word;
    }
  }
  return index;
}

/** Returns the sequences of the error's words that occur in private values. Words that are also adjacent in a value form one match. */
function matchesIn(
  error: string,
  index: ReadonlyMap<string, string>,
  isOrdinary: (word: Word) => boolean,
): readonly Match[] {
  const matches: Match[] = [];
  let previous: Word | undefined;
  for (const word of wordsOf(error)) {
    const keys = [word.key, ...(isOrdinary(word) ? [] : fragmentsOf(word))];
    const field = keys.map((key) => index.get(key)).find(Boolean);
    const last = matches.at(-1);
    const fieldOfPair = previous && index.get(pairOf(previous, word));
    if (last && fieldOfPair) matches[matches.length - 1] = extended(last, word, fieldOfPair);
    else if (field) matches.push({ field, words: [word] });
    previous = word;
  }
  return matches;
}

/**
 * Appends a word to the match's `words` in place, and returns the match with the field that contains the pair of words. A pair identifies
 * the field better than a single word, which may occur in several fields.
 */
function extended({ words }: Match, word: Word, field: string): Match {
  words.push(word);
  return { field, words };
}

/** Returns the match's place in the error, and the texts on both sides of it. */
function placeOf(error: string, words: readonly Word[]) {
  const start = words[0]?.start ?? 0;
  const end = words.at(-1)?.end ?? 0;
  const before = error.slice(Math.max(0, start - marginLength), start);
  return { start, end, before, after: error.slice(end, end + marginLength) };
}

function isOption(error: string, words: readonly Word[]): boolean {
  const { start, end, before } = placeOf(error, words);
  const isFlagWithValue = words.length > 1 && /(?:^|\s)--?$/.test(before);
  return isFlagWithValue || before.endsWith('=') || /=| -/.test(error.slice(start, end));
}

function isQuoted(error: string, words: readonly Word[]): boolean {
  const { before, after } = placeOf(error, words);
  return /["'`][^\s\w:,]{0,8}$/.test(before) && /^[^\s\w:,]*["'`]/.test(after);
}

/** Replaces each match together with the symbols around it. Neighbours from the same field share one placeholder. */
function replace(error: string, matches: readonly Match[]): string {
  let result = '';
  let done = 0;
  let lastField: string | undefined;
  for (const { field, words } of matches) {
    const { start, end, before, after } = placeOf(error, words);
    const leading = /[-!#$%&*+?@^~|{]{0,8}$/.exec(before)?.[0] ?? '';
    const trailing = /^(?:[-!#$%&*+?@^~|}=]|\/(?==))*/.exec(after)?.[0] ?? '';
    const gap = error.slice(done, start - leading.length);
    const isNeighbour = field === lastField && !/[\p{L}\p{N}]|: /u.test(gap);
    if (!isNeighbour) result += gap + placeholderOf(field);
    done = end + trailing.length;
    lastField = field;
  }
  return result + error.slice(done);
}
