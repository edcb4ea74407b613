import { Cron } from 'croner';
import { type NextRun, never } from '../../../domain/spec/labels/schedule.ts';
import { cachedRuns } from './cached-runs.ts';

const evaluate: NextRun = ({ pattern, timezone }, after) => {
  if (pattern === never) return undefined;
  // Cron would read other texts as dates
  if (!/^(?:@[a-z]+|\S+(\s+\S+){4,5})$/i.test(pattern))
    throw new Error(
      `"${pattern}" needs 5 or 6 fields, such as "0 3 * * *", or a word such as @daily`,
    );
  const next = (domAndDow: boolean): number | undefined =>
    new Cron(pattern, {
      timezone,
      mode: '5-or-6-parts',
      domAndDow,
      // when the clock changes, lists and ranges count as fixed times, too
      fixedTimeRule: 'no-wildcard',
      paused: true,
    })
      .nextRun(new Date(after))
      ?.getTime();
  // earlier versions accepted patterns that no day matches, and ran them on either day
  return next(needsBothDays(pattern)) ?? next(false);
};

/** Returns the time of a schedule's next run. Patterns are interpreted as cron does. */
export const nextRun: NextRun = cachedRuns(evaluate);

/** Reports whether both day of month and weekday must match. In cron, either one suffices, unless one of the fields begins with `*`. */
function needsBothDays(pattern: string): boolean {
  const fields = pattern.split(/\s+/);
  return [fields.at(-3), fields.at(-1)].some((field) => field?.startsWith('*'));
}
