import { durationWithin } from '../../common/duration.ts';
import { limits } from '../../common/limits.ts';
import type { Labels } from '../../model/spec.ts';
import { invalid } from '../faults.ts';
import { labelOf } from './read.ts';

/** A label of a service or of the swarm. It sets how long a silent node keeps its tasks, counted from its last heartbeat. */
export const outageGraceLabel = 'natswarm.outage.grace';

/** Returns the grace period, ms, or undefined if the label is absent or invalid. An earlier version may have stored an invalid value. */
export const outageGraceIn = (labels: Labels = {}): number | undefined =>
  durationWithin(labelOf(labels, outageGraceLabel) ?? '', 0, limits.orphanedAfterMs);

export function checkOutageLabel(labels: Labels): void {
  if (labelOf(labels, outageGraceLabel) !== undefined && outageGraceIn(labels) === undefined)
    throw invalid(
      `label ${outageGraceLabel} must be a duration of up to 24h, such as 0s, 90s or 2h`,
    );
}
