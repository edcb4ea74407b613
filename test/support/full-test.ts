import { test } from '@jest/globals';
import { encryptsSwarms, isFull } from './tier.ts';

/** A test of the full tier. The default tier does not define it, so that "skipped" means only that a machine lacks something. */
export function fullTest(title: string, body: () => Promise<void>): void {
  if (isFull) test(title, body);
}

/** A test of behaviour that an encrypted swarm does not have. */
export const plainTest = encryptsSwarms ? test.skip : test;
