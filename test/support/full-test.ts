import { test } from '@jest/globals';
import { isFull } from './tier.ts';

/** A test of the full tier. The default tier does not define it, so that "skipped" means only that a machine lacks something. */
export function fullTest(title: string, body: () => Promise<void>): void {
  if (isFull) test(title, body);
}
