import * as v from 'valibot';
import { limits } from '../common/limits.ts';
import { isPrintable } from '../common/printable.ts';
import { latestTime } from './volume-home.ts';

const name = v.pipe(v.string(), v.maxLength(limits.descriptionNameMax), v.check(isPrintable));

/** Validates a `MoveMark` from a disk or from the bus. The fields are restricted, because messages print them. */
export const moveMark = v.object({
  nodeId: name,
  hostname: name,
  at: v.pipe(v.number(), v.safeInteger(), v.minValue(0), v.maxValue(latestTime)),
});
