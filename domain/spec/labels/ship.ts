import type { Labels } from '../../model/spec.ts';
import { labelOf } from './read.ts';

/** Marks a service whose image the holders of the permission `ship:STACK` may replace. The value `unsafe` also accepts host access. */
export const shipLabel = 'natswarm.ship';

export const shipValues = ['true', 'unsafe', 'false'] as const;

/** Returns how the service is marked, or undefined if it is not. */
export function shipMarkOf(labels: Labels): 'true' | 'unsafe' | undefined {
  const value = labelOf(labels, shipLabel);
  return value === 'true' || value === 'unsafe' ? value : undefined;
}
