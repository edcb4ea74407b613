import { expect, test } from '@jest/globals';
import { featureLevelOf } from '../../../../../../actors/manager/leader/reconcile/feature-level.ts';
import { nodeDisksOf } from '../../../../../../actors/manager/leader/reconcile/node-disks.ts';
import type { ReconcilerPorts } from '../../../../../../actors/manager/leader/reconcile/reconciler.ts';
import { floorLevel, newestLevel } from '../../../../../../domain/store/format/levels.ts';
import { diskProblems } from '../../../../../../domain/monitoring/problems/disks.ts';
import { patchOf } from '../../../../../../domain/store/changes.ts';
import { nodeDraft, World } from '../../../../domain/interface/commands/helpers.ts';
import { RecoveryWorld } from '../../../../domain/volumes/recovery/world.ts';

const portsOf = (world: World): ReconcilerPorts => ({
  view: world.store,
  now: () => world.ctx.now,
  report: () => undefined,
  async propose(decide) {
    const { changes, result } = decide(world.store, world.ctx);
    world.apply(changes);
    return { result, index: 0 };
  },
});

test.each([0, 3_600_000])(
  'a new leader whose clock is %i ms behind raises the feature level 5 s after a possible demotion',
  async (behindMs) => {
    const manager = {
      addr: 'a:1',
      bus: 'a:2',
      route: 'a:3',
      reachability: 'reachable',
      featureLevel: newestLevel,
    } as const;
    const world = new World(
      { op: 'put', kind: 'node', object: nodeDraft('a', { manager }) },
      { op: 'put', kind: 'node', object: nodeDraft('demoted') },
    );
    const log = { generation: 2, form: 'several' } as const;
    world.apply([
      patchOf('cluster', world.store.cluster()?.id ?? '', { log, featureLevel: floorLevel }),
    ]);
    let now = (world.store.node('demoted')?.meta.updatedAt ?? 0) - behindMs;
    const { plan } = featureLevelOf({ ...portsOf(world), now: () => now });
    await plan();
    expect(world.store.cluster()?.featureLevel).toBe(floorLevel);
    now += 5_000;
    await plan();
    expect(world.store.cluster()?.featureLevel).toBe(newestLevel);
  },
);

test('a second low disk of a node is reported at the next check', async () => {
  const world = new RecoveryWorld();
  const full = { size: 100e9, free: 1e9, inodes: 0, freeInodes: 0 };
  let imageStore = { ...full, free: 50e9 };
  const bus = { request: async () => ({ ok: true, ...full, imageStore }) };
  const { plan } = nodeDisksOf({ ...portsOf(world), bus });
  await plan();
  expect(diskProblems(world.store)[0]?.why).toMatch(/^(?!.*image store).*data directory/);
  imageStore = full;
  await plan();
  expect(diskProblems(world.store)[0]?.why).toMatch(/data directory.*image store/);
});
