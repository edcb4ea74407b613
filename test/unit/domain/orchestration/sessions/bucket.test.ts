import { expect, test } from '@jest/globals';
import { refilled, TokenBucket } from '../../../../../domain/common/bucket.ts';

const bucket = { burst: 100, perS: 10 };

test('a bucket fills with time, from below zero too, and no further than its burst', () => {
  expect(refilled(20, bucket, 0)).toBe(20);
  expect(refilled(20, bucket, 500)).toBe(25);
  expect(refilled(-30, bucket, 2_000)).toBe(-10);
  expect(refilled(95, bucket, 60_000)).toBe(100);
});

test('what is not there is not taken, and costs nothing', () => {
  const tokens = new TokenBucket(bucket, 0);
  expect(tokens.take(90, 0)).toBe(true);
  expect(tokens.take(11, 0)).toBe(false);
  expect(tokens.take(10, 0)).toBe(true);
  expect(tokens.has(1, 99)).toBe(false);
  expect(tokens.take(1, 100)).toBe(true);
  expect(tokens.take(101, 60_000)).toBe(false);
});

test('what was used already counts, also beyond what was there', () => {
  const tokens = new TokenBucket(bucket, 0);
  expect(tokens.spend(99, 0)).toBe(true);
  expect(tokens.spend(1_000, 0)).toBe(false);
  expect(tokens.spend(9, 1_000)).toBe(true);
});
