/** Set by deploy/test for `--full` and for areas. */
export const isFull = process.env['NATSWARM_TEST_TIER'] === 'full';

/** With NATSWARM_TEST_ENCRYPT=1, test daemons turn on encryption after `docker swarm init`. */
export const encryptsSwarms = process.env['NATSWARM_TEST_ENCRYPT'] === '1';

/** The cases of a sweep: all of them in the full tier, and `count` evenly spaced ones by default. */
export function sample<T>(cases: readonly T[], count: number): T[] {
  const picked = Array.from({ length: count }, (_, n) =>
    Math.floor(((n + 0.5) * cases.length) / count),
  );
  return cases.filter((_, index) => isFull || picked.includes(index));
}

/** The numbers from `from` up to, but not including, `to`. */
export const range = (from: number, to: number, step = 1): number[] =>
  Array.from({ length: Math.ceil((to - from) / step) }, (_, n) => from + n * step);

/** The tier's seeds, unless `npm run search` names others. It selects the tests whose titles end with ", seed N". */
export const seedsToRun = (ofTier: readonly number[]): number[] =>
  process.env['NATSWARM_TEST_SEEDS']?.split(',').map(Number) ?? [...new Set(ofTier)];
