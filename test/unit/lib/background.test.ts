import { expect, test } from '@jest/globals';
import { background } from '../../../lib/report.ts';

const reported = async (work: Promise<unknown>): Promise<readonly unknown[]> => {
  const seen: unknown[] = [];
  background(work, (event, fields, level) => seen.push({ event, ...fields, level }), 'not_removed');
  await Promise.allSettled([work]);
  return seen;
};

test('work that nobody awaits ends nothing when it fails: its failure is reported', async () => {
  expect(await reported(Promise.reject(new Error('EROFS')))).toEqual([
    { event: 'not_removed', error: 'EROFS', level: 'warn' },
  ]);
  expect(await reported(Promise.reject('no error object'))).toEqual([
    { event: 'not_removed', error: 'no error object', level: 'warn' },
  ]);
});

test('work that succeeds reports nothing', async () => {
  expect(await reported(Promise.resolve(1))).toEqual([]);
});
