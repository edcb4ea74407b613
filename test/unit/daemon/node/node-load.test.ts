import { tmpdir } from 'node:os';
import { expect, test } from '@jest/globals';
import { loadFrom } from '../../../../bus/protocol.ts';
import { loadReader } from '../../../../daemon/node/node-load.ts';

test('the load of this machine is of the form that managers take', async () => {
  const read = loadReader(tmpdir());
  const first = await read();
  // no time has passed for its processors
  const second = await read();
  expect(loadFrom(first)).toEqual(first);
  expect(loadFrom(second)).toEqual(second);
  expect(first.memory).toBeGreaterThan(0);
  expect(first.memory).toBeLessThan(1);
});
