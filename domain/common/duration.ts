const unitWords: readonly (readonly [ms: number, words: string])[] = [
  [1, 'ms'],
  [1_000, 's sec secs second seconds'],
  [60_000, 'm min mins minute minutes'],
  [3_600_000, 'h hr hrs hour hours'],
  [86_400_000, 'd day days'],
];
const msOf = new Map(
  unitWords.flatMap(([ms, words]) => words.split(' ').map((word) => [word, ms] as const)),
);

/** Parses durations such as `90s`, `1m30s`, `1.5h`, `90 s` and `2 days` to milliseconds. Returns undefined for anything else. */
export function durationIn(text: string): number | undefined {
  const plain = text.trim().toLowerCase();
  if (plain === '0') return 0;
  let ms = 0;
  let end = 0;
  for (const [part, count, unit = ''] of plain.matchAll(/\s*(\d+(?:\.\d+)?)\s*([a-z]+)/gy)) {
    ms += Number(count) * (msOf.get(unit) ?? Number.NaN);
    end += part.length;
  }
  return end > 0 && end === plain.length && Number.isFinite(ms) ? Math.round(ms) : undefined;
}

/** Parses a duration to milliseconds. Returns undefined if it is invalid, or not between `least` and `most` ms. */
export function durationWithin(text: string, least: number, most: number): number | undefined {
  const ms = durationIn(text);
  return ms !== undefined && ms >= least && ms <= most ? ms : undefined;
}
