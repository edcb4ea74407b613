import { expect, test } from '@jest/globals';
import {
  bytes,
  clock,
  duration,
  formatNumber,
  many,
  moment,
  plain,
  tagOf,
} from '../../../../dashboard/model/words.ts';

test.each([
  [-5, '1 s'],
  [400, '1 s'],
  [59_400, '59 s'],
  [60_000, '1 min'],
  [59.9 * 60_000, '59 min'],
  [47.9 * 3_600_000, '47 h'],
  [9 * 86_400_000, '9 days'],
  [-3_600_000, ''],
  [Number.NaN, ''],
])('%d ms last %s', (ms, words) => {
  expect(duration(ms)).toBe(words);
});

test('numbers and sizes', () => {
  expect([formatNumber(7), formatNumber(9947), formatNumber(1_234_567)]).toEqual([
    '7',
    '9\u00a0947',
    '1\u00a0234\u00a0567',
  ]);
  expect([many(1, 'task'), many(0, 'task')]).toEqual(['1 task', '0 tasks']);
  expect([0, 512, 512 * 1024 ** 2, 11.2 * 1024 ** 3, 256 * 1024 ** 3].map(bytes)).toEqual([
    '0 B',
    '512 B',
    '512 MiB',
    '11.2 GiB',
    '256 GiB',
  ]);
});

test('times are those of the browser, with the day where it is another one', () => {
  const now = new Date(2026, 2, 12, 14, 32, 7).getTime();
  expect([clock(now), clock(now, true)]).toEqual(['14:32', '14:32:07']);
  expect(moment(now - 3_600_000, now)).toBe('13:32');
  expect(moment(now - 86_400_000, now)).toBe('11 Mar 14:32');
});

test.each([
  ['nginx', 'latest'],
  ['registry:5000/shop/api', 'latest'],
  ['registry:5000/shop/api:2.4.1', '2.4.1'],
  ['nginx:1.27@sha256:abc', '1.27'],
])('%s is at %s', (image, tag) => {
  expect(tagOf(image)).toBe(tag);
});

test('control characters cannot hide or reorder a line', () => {
  expect(plain('\u001b[31mred\u001b[0m\t\u202Egnp\u0000')).toBe('[31mred[0m\tgnp');
});
