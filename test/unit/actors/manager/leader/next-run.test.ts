import { expect, test } from '@jest/globals';
import { nextRun } from '../../../../../actors/manager/leader/next-run.ts';

/** The next days on which a schedule runs after noon of 1 January 2026, a Thursday. */
function daysOf(pattern: string, count = 5): readonly string[] {
  const days: string[] = [];
  for (let at = Date.UTC(2026, 0, 1, 12); days.length < count;) {
    at = nextRun({ pattern, timezone: 'UTC' }, at) ?? Number.NaN;
    days.push(new Date(at).toISOString().slice(2, 10));
  }
  return days;
}

// as Vixie's cron: day of the month or weekday, and both where one of the fields begins with *
test.each([
  ['0 0 13 * FRI', ['26-01-02', '26-01-09', '26-01-13', '26-01-16', '26-01-23']],
  ['0 0 0 13 * FRI', ['26-01-02', '26-01-09', '26-01-13', '26-01-16', '26-01-23']],
  ['0 0 1,15 * MON', ['26-01-05', '26-01-12', '26-01-15', '26-01-19', '26-01-26']],
  ['0 0 13 * *', ['26-01-13', '26-02-13', '26-03-13', '26-04-13', '26-05-13']],
  ['0 0 * * MON', ['26-01-05', '26-01-12', '26-01-19', '26-01-26', '26-02-02']],
  ['0 0 */2 * MON', ['26-01-05', '26-01-19', '26-02-09', '26-02-23', '26-03-09']],
  ['30 0 0 */2 * MON', ['26-01-05', '26-01-19', '26-02-09', '26-02-23', '26-03-09']],
  ['0 0 1 * */2', ['26-02-01', '26-03-01', '26-08-01', '26-09-01', '26-10-01']],
  ['@weekly', ['26-01-04', '26-01-11', '26-01-18', '26-01-25', '26-02-01']],
])('%s', (pattern, days) => {
  expect(daysOf(pattern)).toEqual(days);
});

test('a schedule that no day can meet twice goes on as earlier versions ran it', () => {
  expect(daysOf('0 0 31 2 */2', 2)).toEqual(['26-02-01', '26-02-03']);
});
