/** How many tasks an update replaces first, from labels, because Docker's spec has no fields for it. */
import { durationWithin } from '../../common/duration.ts';
import { isJob } from '../../model/mode.ts';
import type { Labels, ServiceSpec } from '../../model/spec.ts';
import { invalid } from '../faults.ts';
import { labelOf } from './read.ts';

const names = {
  count: 'natswarm.update.canary',
  wait: 'natswarm.update.canary.wait',
} as const;
export const canaryLabels = Object.values(names);
const waitMsMax = 24 * 3_600_000;

export interface Canary {
  /** Returns how many of `total` tasks are replaced first: at least one, and never all. */
  readonly countOf: (total: number) => number;
  /** How long they must run before the others follow, ms; undefined: as long as the update is monitored. */
  readonly waitMs: number | undefined;
}

/** Parses a count or a percentage, such as `3` or `10%`. Returns undefined for an invalid one. */
function shareIn(text: string): Canary['countOf'] | undefined {
  const [, digits, percent] = /^(\d{1,6})\s*(%?)$/.exec(text) ?? [];
  const given = Number(digits);
  if (!(given > 0) || (percent === '%' && given >= 100)) return undefined;
  return (total) => Math.min(total - 1, percent === '%' ? Math.ceil((total * given) / 100) : given);
}

const waitIn = (labels: Labels): number | undefined =>
  durationWithin(labelOf(labels, names.wait) ?? '', 0, waitMsMax);

export function canaryOf(labels: Labels): Canary | undefined {
  const countOf = shareIn(labelOf(labels, names.count) ?? '');
  return countOf && { countOf, waitMs: waitIn(labels) };
}

export function checkCanaryLabels(spec: ServiceSpec): void {
  const { Labels } = spec;
  const given = canaryLabels.find((name) => labelOf(Labels, name) !== undefined);
  if (given === undefined) return;
  if (isJob({ spec })) throw invalid(`label ${given} is not supported for jobs`);
  if (labelOf(Labels, names.count) === undefined)
    throw invalid(`label ${given} needs the label ${names.count}`);
  if (canaryOf(Labels) === undefined)
    throw invalid(
      `label ${names.count} must be a number of tasks or a percentage, such as 1 or 10%`,
    );
  if (labelOf(Labels, names.wait) !== undefined && waitIn(Labels) === undefined)
    throw invalid(`label ${names.wait} must be a duration up to 24h, such as 5m`);
}
