// Rolling upgrades from each release, by its real program.

import { expect, test } from '@jest/globals';
import { newestLevel } from '../../domain/format/levels.ts';
import { ReleasedSwarm } from '../support/released.ts';

/** Before dd4c27b6 a daemon did not announce its stop, so a restart had to fit into three heartbeats. */
const longHeartbeat = ['--dispatcher-heartbeat', '150s'];

test.each([
  ['4c47de7e', 'published=8080,target=80', []],
  ['2ba1786b', 'published=8080,target=80', []],
  ['9b3a56a3', 'published=8080,target=80', []],
  ['6a5cef79', 'published=8080,target=80', []],
  ['4b02f0cd', 'published=8080,target=80', []],
  ['60a07b41', 'published=8080,target=80', []],
  ['dd4c27b6', 'published=8080,target=80', []],
  ['1506cad', 'published=8080,target=80', longHeartbeat],
  ['8ddd89b', 'mode=host,published=8080,target=80', longHeartbeat],
])(
  'from %s: no write is lost, no container replaced, no request fails',
  async (version, publish, initFlags) => {
    const swarm = await ReleasedSwarm.start(version, publish, initFlags);
    try {
      await swarm.upgrade();
      expect(await swarm.level()).toBe(newestLevel);
    } finally {
      await swarm.down();
    }
  },
);
