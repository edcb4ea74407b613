/** A job's deadline and retention. The leader records the outcome of a job that has one of them. */
import { durationWithin } from '../../common/duration.ts';
import type { Service } from '../../model/objects.ts';
import type { Labels, ServiceSpec } from '../../model/spec.ts';
import { invalid } from '../faults.ts';
import { isJobTemplate } from '../job-template.ts';
import { labelOf } from './read.ts';
import { scheduleOf } from './schedule.ts';
import { stackOf } from './stack.ts';

export const jobLabels = {
  timeout: 'natswarm.job.timeout',
  retain: 'natswarm.job.retain',
} as const;
export const defaultRetention = { [jobLabels.retain]: '1h' } as const;
type Setting = keyof typeof jobLabels;
const settings = ['timeout', 'retain'] as const;

/** The minimum of each setting. That of `retain` gives a waiting client a moment to read the result. */
const leastMs = { timeout: 1, retain: 1_000 } as const;
const mostMs = 365 * 86_400_000;

/** Returns a job's timeout or retention, ms, or undefined if the label is absent or invalid. */
export const jobDurationIn = (labels: Labels, setting: Setting): number | undefined =>
  durationWithin(labelOf(labels, jobLabels[setting]) ?? '', leastMs[setting], mostMs);

/**
 * Reports whether the leader records the outcome of the service's runs. It does for a one-off job of a bus client (which has a
 * `jobDigest`), and for a job with a timeout or a retention. A job template never runs, and only passes its labels on to its jobs.
 */
export const hasOutcome = ({ spec, jobDigest }: Pick<Service, 'spec' | 'jobDigest'>): boolean =>
  spec.Mode.ReplicatedJob !== undefined &&
  !isJobTemplate(spec) &&
  (jobDigest !== undefined ||
    settings.some((setting) => jobDurationIn(spec.Labels, setting) !== undefined));

/**
 * Returns why the leader must not remove this job, or undefined if it may.
 * @param isOneOff whether a bus client has created the job, so that no stack file has it
 */
export function removalObstacle(spec: ServiceSpec, isOneOff: boolean): string | undefined {
  if (scheduleOf(spec) !== undefined) return 'removing a scheduled job would end its schedule';
  if (stackOf(spec.Labels) !== undefined && !isOneOff)
    return 'the job belongs to a stack, whose next deploy would run it again';
  return undefined;
}

export function checkJobLabels(spec: ServiceSpec, isOneOff: boolean): void {
  const given = settings.filter((one) => labelOf(spec.Labels, jobLabels[one]) !== undefined);
  for (const setting of given) {
    const label = `label ${jobLabels[setting]}`;
    if (spec.Mode.ReplicatedJob === undefined)
      throw invalid(`${label} is for services in mode replicated-job`);
    if (jobDurationIn(spec.Labels, setting) === undefined)
      throw invalid(`${label} must be a duration from ${leastMs[setting]}ms to 365d, such as 10m`);
    const obstacle = setting === 'retain' && removalObstacle(spec, isOneOff);
    if (obstacle) throw invalid(`${label} is not supported here: ${obstacle}`);
  }
}
