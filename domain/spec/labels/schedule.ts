/** The schedule of a job, from labels, because Docker's spec has no fields for it. */
import { isJob } from '../../model/mode.ts';
import type { Labels, ServiceSpec } from '../../model/spec.ts';
import { invalid } from '../faults.ts';
import { labelOf, wordOf } from './read.ts';

const names = {
  pattern: 'natswarm.schedule',
  timezone: 'natswarm.schedule.timezone',
  overlap: 'natswarm.schedule.overlap',
} as const;
export const scheduleLabel = names.pattern;
export const scheduleLabels = Object.values(names);

/** What happens to a run that is due during the previous one: it waits, is skipped, or replaces that run. */
const overlaps = ['wait', 'skip', 'replace'] as const;

export const never = 'never';

export interface Schedule {
  /** A crontab pattern, with seconds first if it has six fields, or `@daily` and the like; `never` for runs by force only. */
  readonly pattern: string;
  /** The time zone's name in the IANA database; `UTC` by default. */
  readonly timezone: string;
  readonly overlap: (typeof overlaps)[number];
}

/** Returns the first time of a schedule after `after`, ms, or undefined if there is none. Throws for an invalid schedule. */
export type NextRun = (
  schedule: Pick<Schedule, 'pattern' | 'timezone'>,
  after: number,
) => number | undefined;

const patternOf = (labels: Labels): string | undefined =>
  wordOf(labels, names.pattern) === never ? never : labelOf(labels, names.pattern);

export function scheduleOf({
  Labels: labels,
  Mode,
}: Pick<ServiceSpec, 'Labels' | 'Mode'>): Schedule | undefined {
  const pattern = patternOf(labels);
  if (pattern === undefined || !isJob({ spec: { Mode } })) return undefined;
  const overlap = overlaps.find((one) => one === wordOf(labels, names.overlap)) ?? 'wait';
  return { pattern, timezone: labelOf(labels, names.timezone) ?? 'UTC', overlap };
}

/** The longest cron expression. One that lists all values of each field has about 600 characters. */
const patternLengthMax = 1_000;

/** Throws before a long pattern is parsed, which would block the leader. */
export function requireShortPattern(pattern: string): void {
  if (pattern.length > patternLengthMax)
    throw new Error(`a cron expression can have at most ${patternLengthMax} characters`);
}

/**
 * Throws if the spec's schedule labels are invalid.
 * @param nextRun evaluates cron expressions; without it, schedules are refused
 */
export function checkSchedule(spec: ServiceSpec, now: number, nextRun: NextRun | undefined): void {
  const given = Object.values(names).find((name) => labelOf(spec.Labels, name) !== undefined);
  if (given === undefined) return;
  const schedule = scheduleOf(spec);
  if (schedule === undefined)
    throw invalid(
      isJob({ spec })
        ? `label ${given} needs the label ${names.pattern}`
        : `label ${given} is for jobs: services in mode replicated-job or global-job`,
    );
  const overlap = wordOf(spec.Labels, names.overlap);
  if (overlap !== undefined && overlap !== schedule.overlap)
    throw invalid(`label ${names.overlap} must be one of ${overlaps.join(', ')}`);
  let next: number | undefined;
  try {
    requireShortPattern(schedule.pattern);
    next = nextRun?.(schedule, now);
  } catch (error) {
    throw invalid(`label ${names.pattern}: ${(error as Error).message}`);
  }
  if (next === undefined && schedule.pattern !== never)
    throw invalid(`label ${names.pattern}: the cron expression has no future occurrence`);
}
