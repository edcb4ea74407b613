/** Returns the Levenshtein distance of two words. */
function distance(a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_, i) => i);
  for (let i = 1; i <= a.length; i++) {
    const next = [i];
    for (let j = 1; j <= b.length; j++) {
      const substitutionCost = (row[j - 1] ?? 0) + Number(a[i - 1] !== b[j - 1]);
      next.push(Math.min(substitutionCost, (row[j] ?? 0) + 1, (next[j - 1] ?? 0) + 1));
    }
    row = next;
  }
  return row[b.length] ?? 0;
}

/** Finds the word that was probably meant, ignoring case; undefined if none is within `maxEdits` single-character edits. */
export function nearest(
  word: string,
  words: readonly string[],
  maxEdits = Math.ceil(word.length / 3),
): string | undefined {
  const given = word.trim().toLowerCase();
  const found = words
    .filter((one) => Math.abs(one.length - given.length) <= maxEdits)
    .map((one) => ({ one, apart: distance(given, one.toLowerCase()) }))
    .filter(({ apart: edits }) => edits <= maxEdits)
    .sort((a, b) => a.apart - b.apart);
  return found[0]?.one;
}

/** Suggests the word that was probably meant, to append to an error about an unknown one; '' if none is similar. */
export function didYouMean(word: string, words: readonly string[], maxEdits?: number): string {
  const near = nearest(word, words, maxEdits);
  return near === undefined ? '' : `; did you mean ${near}?`;
}

/** Returns a suffix for an error about an unknown word: the word that was probably meant, or all valid words if none is similar. */
export const suggestionOrChoices = (
  word: string,
  words: readonly string[],
  maxEdits?: number,
): string => didYouMean(word, words, maxEdits) || `; there are: ${words.join(', ')}`;
