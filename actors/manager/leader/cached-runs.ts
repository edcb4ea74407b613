import type { NextRun } from '../../../domain/spec/labels/schedule.ts';

export const cachedPatternsMax = 1_000;

/**
 * Remembers each pattern's next run until it has passed. Alerts, metrics and the dashboard validate the backup schedule of every volume
 * every few seconds. Those schedules are in UTC; other time zones are not cached, because their hours can repeat.
 */
export function cachedRuns(nextRun: NextRun): NextRun {
  const known = new Map<string, { readonly after: number; readonly next: number }>();
  return (schedule, after) => {
    if (schedule.timezone !== 'UTC') return nextRun(schedule, after);
    const last = known.get(schedule.pattern);
    if (last && last.after <= after && after < last.next) return last.next;
    const next = nextRun(schedule, after);
    if (known.size >= cachedPatternsMax) known.clear();
    if (next !== undefined) known.set(schedule.pattern, { after, next });
    return next;
  };
}
