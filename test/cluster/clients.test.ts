// A program on the bus while leaders are lost: its requests succeed, once, and each change is heard of once. `npm run soak -- clients` does
// it twenty times.

import { expect, test } from '@jest/globals';
import { loseLeaders } from '../support/leader-losses.ts';

test('three leaders are killed: every request is carried out once, and no event is lost or comes twice', async () => {
  const { changes, ...wrong } = await loseLeaders(3, 50);
  expect(changes).toBeGreaterThan(300);
  expect(wrong).toEqual({ notOnce: [], notHeard: [], heardTwice: [], gaps: 0 });
});
