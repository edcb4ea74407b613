/** When a service may be updated, from labels, because Docker's spec has no fields for it. */
import { durationWithin } from '../../common/duration.ts';
import { isJob } from '../../model/mode.ts';
import type { Labels, ServiceSpec } from '../../model/spec.ts';
import { invalid } from '../faults.ts';
import { labelOf } from './read.ts';
import { type NextRun, requireShortPattern, type Schedule } from './schedule.ts';

const names = {
  pattern: 'natswarm.update-window',
  duration: 'natswarm.update-window.duration',
  timezone: 'natswarm.update-window.timezone',
} as const;
export const windowLabels = Object.values(names);
const durationBounds = { least: 60_000, most: 9_999 * 3_600_000 } as const;

/** Returns how long each window stays open, ms, or undefined if the label is invalid. */
const durationOf = (labels: Labels): number | undefined =>
  durationWithin(
    labelOf(labels, names.duration) ?? '1h',
    durationBounds.least,
    durationBounds.most,
  );

/** A service's maintenance windows. They open by a cron schedule, and stay open for `durationMs`. */
export interface UpdateWindows extends Pick<Schedule, 'pattern' | 'timezone'> {
  readonly durationMs: number;
}

/** A period of time. Both ends are in ms since 1970. */
export interface TimeSpan {
  readonly from: number;
  readonly until: number;
}

export function updateWindowsOf(labels: Labels): UpdateWindows | undefined {
  const pattern = labelOf(labels, names.pattern);
  if (pattern === undefined) return undefined;
  const timezone = labelOf(labels, names.timezone) ?? 'UTC';
  return { pattern, timezone, durationMs: durationOf(labels) ?? 3_600_000 };
}

/** Returns the window that is open at `now`, or else the next one, or undefined if there is none. */
export function windowAt(
  windows: UpdateWindows,
  now: number,
  nextRun: NextRun,
): TimeSpan | undefined {
  const from = nextRun(windows, now - windows.durationMs);
  return from === undefined ? undefined : { from, until: from + windows.durationMs };
}

/**
 * Throws if the spec's labels for update windows are invalid.
 * @param nextRun evaluates cron expressions; without it, windows are refused
 */
export function checkUpdateWindows(
  spec: ServiceSpec,
  now: number,
  nextRun: NextRun | undefined,
): void {
  const { Labels } = spec;
  const given = Object.values(names).find((name) => labelOf(Labels, name) !== undefined);
  if (given === undefined) return;
  const windows = updateWindowsOf(Labels);
  if (windows === undefined) throw invalid(`label ${given} needs the label ${names.pattern}`);
  if (isJob({ spec })) throw invalid(`label ${given} is not supported for jobs`);
  if (durationOf(Labels) === undefined)
    throw invalid(`label ${names.duration} must be minutes or hours, such as 90m or 3h`);
  let window: TimeSpan | undefined;
  try {
    requireShortPattern(windows.pattern);
    window = nextRun && windowAt(windows, now, nextRun);
  } catch (error) {
    throw invalid(`label ${names.pattern}: ${(error as Error).message}`);
  }
  if (window === undefined)
    throw invalid(`label ${names.pattern}: the cron expression has no future occurrence`);
}
