/*
 * Decides when a node measures a volume's size again. The rules:
 *
 * 1. Only a volume that may have changed is measured again.
 * 2. All of them together are measured during at most `measuringShare` of the time. Each gets an equal part of that, so a large volume
 *    delays only its own next measurement.
 * 3. These sizes are only displayed, or used to spread data over nodes. Moves and backups measure for themselves, and every report
 *    states afresh whether the volume exists, is empty or has other data.
 */

export const measuringShare = 0.002;

export interface Measurement {
  /** The start time and the duration of the measurement, in ms. */
  readonly at: number;
  readonly tookMs: number;
  /** Set if the volume may have changed since the measurement began. */
  readonly isOutdated: boolean;
}

const nextAt = ({ at, tookMs }: Measurement, parts: number): number =>
  at + (tookMs * parts) / measuringShare;

/** Counts the volumes that share the budget: those that need a measurement, and those whose last one is still using it up. */
export const budgetParts = (all: readonly Measurement[], now: number): number =>
  all.filter((one) => one.isOutdated || now < nextAt(one, 1)).length;

export const isMeasurementDue = (last: Measurement, parts: number, now: number): boolean =>
  last.isOutdated && now >= nextAt(last, Math.max(parts, 1));
