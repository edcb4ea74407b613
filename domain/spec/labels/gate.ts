/** What an update waits for besides its tasks, from labels, because Docker's spec has no fields for it. */
import { durationWithin } from '../../common/duration.ts';
import { isJob } from '../../model/mode.ts';
import type { Labels, ServiceSpec } from '../../model/spec.ts';
import { invalid } from '../faults.ts';
import { labelOf } from './read.ts';
import { type ProbeUrl, probeUrlIn } from '../probe-url.ts';

const names = {
  before: 'natswarm.update.before',
  check: 'natswarm.update.check',
  timeout: 'natswarm.update.check.timeout',
} as const;
export const jobBeforeLabel = names.before;
export const gateLabels = Object.values(names);
const timeoutMs = { default: 60_000, least: 1_000, most: 24 * 3_600_000 } as const;

/** Returns the name of the job that runs before the service is updated. */
export const jobBefore = (labels: Labels): string | undefined => labelOf(labels, names.before);

export interface UpdateCheck extends ProbeUrl {
  /** How long the update waits for a successful response from the URL, ms. */
  readonly timeoutMs: number;
}

const timeoutIn = (labels: Labels): number | undefined =>
  durationWithin(labelOf(labels, names.timeout) ?? '', timeoutMs.least, timeoutMs.most);

export function updateCheckOf(labels: Labels): UpdateCheck | undefined {
  const url = probeUrlIn(labelOf(labels, names.check) ?? '');
  return url && { ...url, timeoutMs: timeoutIn(labels) ?? timeoutMs.default };
}

export function checkGateLabels(spec: ServiceSpec): void {
  const { Labels, Name } = spec;
  const given = gateLabels.find((name) => labelOf(Labels, name) !== undefined);
  if (given === undefined) return;
  if (isJob({ spec })) throw invalid(`label ${given} is not supported for jobs`);
  const job = jobBefore(Labels);
  if (job !== undefined && !/^[\w.-]{1,128}$/.test(job))
    throw invalid(`label ${names.before} must be the name of one job`);
  if (job === Name) throw invalid(`label ${names.before}: service ${Name} is not a job`);
  const check = labelOf(Labels, names.check);
  if (check !== undefined && updateCheckOf(Labels) === undefined)
    throw invalid(
      `label ${names.check} must be a URL such as http://:8080/healthz, which checks the new tasks, or http://example.com/`,
    );
  if (labelOf(Labels, names.timeout) === undefined) return;
  if (check === undefined) throw invalid(`label ${names.timeout} needs the label ${names.check}`);
  if (timeoutIn(Labels) === undefined)
    throw invalid(`label ${names.timeout} must be a duration from 1s to 24h, such as 2m`);
}
