import type { Labels } from '../../model/spec.ts';
import { stackOf } from '../../spec/labels/stack.ts';

/**
 * The label of a Docker volume that a restore or an import has created, and the name of that creator. No stack has this name. The label
 * stays with the volume when it is moved.
 */
export const transferCreator = 'natswarm.transfer';

/** Returns who has created a Docker volume with these labels: a stack, `transferCreator`, or undefined for anybody else. */
export const creatorIn = (labels: Labels | undefined): string | undefined =>
  stackOf(labels) ?? (labels?.[transferCreator] === undefined ? undefined : transferCreator);
