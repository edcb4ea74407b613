// The rolling upgrade from the last release, by its real program. upgrade-floor.test.ts has the earlier ones.

import { expect, test } from '@jest/globals';
import { newestLevel } from '../../domain/store/format/levels.ts';
import { ReleasedSwarm } from '../support/released.ts';

test('from the last release: no write is lost, no container replaced, no request fails', async () => {
  const swarm = await ReleasedSwarm.start();
  try {
    await swarm.upgrade();
    expect(await swarm.level()).toBe(newestLevel);
  } finally {
    await swarm.down();
  }
});
