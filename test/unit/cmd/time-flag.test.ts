import { expect, test } from '@jest/globals';
import { timeFlag } from '../../../cmd/time-flag.ts';
import { timestampIn } from '../../../domain/common/timestamp.ts';

test.each([
  ['2026-12-24T18:00', new Date(2026, 11, 24, 18).getTime()],
  ['2026-12-24 18:00:05', new Date(2026, 11, 24, 18, 0, 5).getTime()],
  ['2026-12-24T18:00:05Z', Date.UTC(2026, 11, 24, 18, 0, 5)],
  ['2026-12-24T18:00:05.2Z', Date.UTC(2026, 11, 24, 18, 0, 5, 200)],
  ['2026-12-24T18:00:05.204999999Z', Date.UTC(2026, 11, 24, 18, 0, 5, 204)],
  ['2026-12-24 18:00 UTC', Date.UTC(2026, 11, 24, 18)],
  ['2026-12-24T18:00+05:30', Date.UTC(2026, 11, 24, 12, 30)],
  ['2026-12-24T23:00:00-02:00', Date.UTC(2026, 11, 25, 1)],
  ['2026-12-24T10:00:00-0800', Date.UTC(2026, 11, 24, 18)],
  ['2028-02-29', Date.UTC(2028, 1, 29)],
])('the timestamp %s is accepted', (text, ms) => {
  expect(timeFlag(text).getTime()).toBe(ms);
});

test.each([
  ['0s', 0],
  ['90s', 90_000],
  ['1h30m', 5_400_000],
  ['3d', 259_200_000],
])('the duration %s means that long ago', (text, ms) => {
  const before = Date.now();
  const at = timeFlag(text).getTime() + ms;
  expect([at >= before, at <= Date.now()]).toEqual([true, true]);
});

test('a very long duration is a time that a manager accepts', () => {
  expect(timestampIn(timeFlag('999999999999d').toISOString())).toBe(0);
});

test.each([
  '',
  '0',
  '3600',
  '2027010812',
  '-1h',
  'foo 1',
  '08.01.2027',
  '1/8/2027',
  'Jan 8 2027',
  '2027-01',
  '2027-1-8',
  '2027-02-29',
  '2027-02-30',
  '2027-13-01',
  '2027-01-08T24:00',
  '2027-01-08T18:60',
  '2027-01-08T18:00+25:00',
  '2027-01-08T18:00 CET',
  '2027-01-08T18:00Z and more',
])('%j is refused with an example', (text) => {
  expect(() => timeFlag(text)).toThrow('2026-12-24T18:00');
});
