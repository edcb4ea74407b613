import { expect, test } from '@jest/globals';
import { NumberPool } from '../../../../../domain/orchestration/allocator/number-pool.ts';

const none = new Set<number>();

test('numbers are given in turn, and one that was given back comes last', () => {
  const pool = new NumberPool({ first: 0, last: 5 }, [0, 5, 9]);
  for (const expected of [1, 2, 3]) {
    expect(pool.find(none)).toBe(expected);
    pool.take(expected);
  }
  pool.giveBack(1);
  expect(pool.find(none)).toBe(4);
  pool.take(4);
  expect(pool.find(none)).toBe(1);
  pool.take(1);
  expect(pool.find(none)).toBeUndefined();
});

test('what was drawn and is not taken yet is not drawn again', () => {
  const pool = new NumberPool({ first: 1, last: 3 });
  const drawn = new Set([1, 3]);
  expect(pool.find(drawn)).toBe(2);
  drawn.add(2);
  expect(pool.freeCount(drawn)).toBe(0);
  expect(pool.find(drawn)).toBeUndefined();
  expect(pool.find(none)).toBeDefined();
});

test('what is not of the pool is nobody’s to take', () => {
  const pool = new NumberPool({ first: 1, last: 2 }, [2]);
  for (const number of [0, 2, 3, Number.NaN]) {
    pool.take(number);
    expect(pool.has(number)).toBe(false);
  }
  expect(pool.find(none)).toBe(1);
});
