import { expect, jest, test } from '@jest/globals';
import type { Client } from '../../../../client/client.ts';
import { untilRunning } from '../../../../workflows/recovery/services.ts';
import { apiService, apiTask } from '../../../../domain/stacks/stored-status.ts';
import type { untilResult } from '../../../../workflows/volume/follow.ts';
import { forever, World } from '../orchestrate/world.ts';

test.each([
  [1_000, false],
  [10_000, false],
  [Number.POSITIVE_INFINITY, true],
])('a restore reports a database whose tasks last %d ms as running: %s', async (runsMs, runs) => {
  const world = new World();
  world.fate = () => ({ ...forever, runsMs, ends: 'failed' });
  world.create('db');
  for (const clock of [Date, performance])
    jest.spyOn(clock, 'now').mockImplementation(() => world.now);
  const client = {
    get: async (path: string) =>
      path === '/tasks'
        ? world.tasks('db').map((task) => ({ ...apiTask(task), Restarts: 0 }))
        : [apiService(world.service('db'), world.tasks('db'))],
  };
  const onWorldClock: typeof untilResult = async (read, judge) => {
    while (world.now < 2_000_000) {
      world.run(500);
      const result = judge(await read());
      if (result) return result;
    }
    throw new Error('it waits for ever');
  };
  const [state] = await untilRunning(client as unknown as Client, onWorldClock).finally(() =>
    jest.restoreAllMocks(),
  );
  expect(state?.problem === undefined).toBe(runs);
});
