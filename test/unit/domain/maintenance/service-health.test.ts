import { expect, jest, test } from '@jest/globals';
import type { Deps } from '../../../../api/call.ts';
import { serviceStatusHandlers } from '../../../../api/operations/service-status.ts';
import type { Client } from '../../../../client/client.ts';
import { untilRunning } from '../../../../workflows/recovery/services.ts';
import type { pollUntilResult } from '../../../../workflows/volume/follow.ts';
import { forever, World } from '../orchestration/planners/world.ts';

test.each([
  [1_000, 0, false],
  [10_000, 0, false],
  [10_000, 8_000, false],
  [10_000, 900_000, false],
  [Number.POSITIVE_INFINITY, 0, true],
  [Number.POSITIVE_INFINITY, -900_000, true],
])(
  'a restore reports a database whose tasks last %d ms, with a clock offset of %d ms, as running: %s',
  async (runsMs, offsetMs, runs) => {
    const world = new World();
    world.fate = () => ({ ...forever, runsMs, ends: 'failed' });
    world.create('db');
    for (const clock of [Date, performance])
      jest.spyOn(clock, 'now').mockImplementation(() => world.now + offsetMs);
    // The manager that responds has the client's wrong clock, and is not the leader.
    const swarm = { read: async () => world.store, leaderClockOffsetMs: () => -offsetMs };
    const deps = { swarm, wallNow: () => Date.now() } as unknown as Deps;
    const client = {
      call: () => serviceStatusHandlers['service.health']?.(deps, {}, { by: 'test' }, 'http'),
    };
    const onWorldClock: typeof pollUntilResult = async (read, judge) => {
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
  },
);
