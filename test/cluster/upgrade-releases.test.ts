// Rolling upgrades from each release, by its real program.

import { expect, test } from '@jest/globals';
import { newestLevel } from '../../domain/format/levels.ts';
import { releasesOfTier } from '../support/extended.ts';
import { ReleasedSwarm } from '../support/released.ts';
import { releases } from '../support/releases.ts';

/** Before dd4c27b6 a daemon did not announce its stop, so a restart had to fit into three heartbeats. */
const withoutStopNotice = ['8ddd89b', '1506cad'];

test.each(releasesOfTier(releases))(
  'from %s: no write is lost, no container replaced, no request fails',
  async (version) => {
    // The first release had no routing mesh.
    const publish = `${version === '8ddd89b' ? 'mode=host,' : ''}published=8080,target=80`;
    const initFlags = withoutStopNotice.includes(version) ? ['--dispatcher-heartbeat', '150s'] : [];
    const swarm = await ReleasedSwarm.start(version, publish, initFlags);
    try {
      await swarm.upgrade();
      expect(await swarm.level()).toBe(newestLevel);
    } finally {
      await swarm.down();
    }
  },
);
