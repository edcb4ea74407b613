import { expect, test } from '@jest/globals';
import type { SendRequest } from '../../../../client/client.ts';
import { networksLeft } from '../../../../workflows/migrate/switch.ts';

/** An engine that lists the network `back` so many times. */
function engine(times: number): SendRequest {
  let asked = 0;
  return <T>() => Promise.resolve((asked++ < times ? [{ Name: 'back' }] : []) as T);
}

test('a switch waits until the engine has removed the old networks', async () => {
  expect(await networksLeft(engine(2))).toEqual([]);
});

test('it names those that stay', async () => {
  expect(await networksLeft(engine(Number.POSITIVE_INFINITY), 0)).toEqual(['back']);
});
