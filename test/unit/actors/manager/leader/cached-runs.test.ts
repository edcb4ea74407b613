import { expect, test } from '@jest/globals';
import { cachedPatternsMax, cachedRuns } from '../../../../../actors/manager/leader/cached-runs.ts';

/** Every pattern runs at the multiples of 100. */
function counted() {
  const evaluated: number[] = [];
  const nextRun = cachedRuns((_, after) => {
    evaluated.push(after);
    return (Math.floor(after / 100) + 1) * 100;
  });
  const next = (after: number, pattern = 'a', timezone = 'UTC') =>
    nextRun({ pattern, timezone }, after);
  return { evaluated, next };
}

test('a pattern is evaluated again only when its run has passed, or the clock was set back', () => {
  const { evaluated, next } = counted();
  expect([10, 10, 99, 100, 150, 50].map((at) => next(at))).toEqual([100, 100, 100, 200, 200, 100]);
  expect(evaluated).toEqual([10, 100, 50]);
});

test('other patterns and time zones do not share a result', () => {
  const { evaluated, next } = counted();
  next(1);
  next(2, 'b');
  next(3, 'a', 'Europe/Berlin');
  expect(evaluated).toEqual([1, 2, 3]);
});

test('the number of cached patterns is bounded', () => {
  const { evaluated, next } = counted();
  for (let n = 0; n <= cachedPatternsMax; n++) next(1, `pattern ${n}`);
  next(2, 'pattern 0');
  expect(evaluated.at(-1)).toBe(2);
});
