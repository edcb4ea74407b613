// What programs import from `natswarm/sdk`: names, parameters and answers that there have been stay.

import { expect, test } from '@jest/globals';
import * as sdk from '../../../sdk/mod.ts';
import { Service, Swarm } from '../../../sdk/mod.ts';

const values = ['Service', 'Swarm', 'SwarmError', 'isSettled', 'isStopped', 'serviceActor'];

test('JavaScript imports each value by its name', () => {
  expect(
    Object.keys(sdk)
      .filter((name) => values.includes(name))
      .toSorted(),
  ).toEqual(values);
});

test.each([
  [Swarm, 'actor ask close events list request run service stop'],
  [Service, 'get patch remove rollback scale follow logs'],
])('%p has all of its methods', (of, names) => {
  const missing = names.split(' ').filter((name) => !(name in of.prototype));
  expect(missing).toEqual([]);
});
