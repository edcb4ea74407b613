import { durationWithin } from '../../common/duration.ts';
import type { Labels } from '../../model/spec.ts';
import { invalid } from '../faults.ts';
import { httpRoutesOf } from './http.ts';
import { labelOf } from './read.ts';

/** Sets how long a task may finish its HTTP requests before it is stopped. It applies to the whole service, not to one route. */
export const drainLabel = 'natswarm.http.drain';

const drainMs = { usual: 30_000, most: 3_600_000 } as const;

function drainMsIn(labels: Labels): number | undefined {
  const text = labelOf(labels, drainLabel);
  return text === undefined ? drainMs.usual : durationWithin(text, 0, drainMs.most);
}

export function checkDrainLabel(labels: Labels): void {
  if (drainMsIn(labels) === undefined)
    throw invalid(`label ${drainLabel} must be a duration of up to 1h, such as 90s`);
}

/** Returns how long a task may finish the proxy's requests before its stop signal, ms, or 0 for a service without routes. */
export const drainLimitOf = (labels: Labels): number =>
  httpRoutesOf(labels) ? (drainMsIn(labels) ?? drainMs.usual) : 0;
