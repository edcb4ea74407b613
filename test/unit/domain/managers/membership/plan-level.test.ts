import { expect, test } from '@jest/globals';
import { Incompatible } from '../../../../../domain/store/format/format.ts';
import { floorLevel, requireLevel } from '../../../../../domain/store/format/levels.ts';
import { planLevel } from '../../../../../domain/managers/membership/plan-level.ts';
import { patchNode } from '../../../../../domain/store/changes.ts';
import { clusterDraft, nodeDraft, World } from '../../interface/commands/helpers.ts';

const place = { addr: 'a:1', bus: 'a:2', route: 'a:3', reachability: 'reachable' } as const;
const manager = (id: string, featureLevel: number) =>
  ({
    op: 'put',
    kind: 'node',
    object: nodeDraft(id, {
      manager: { ...place, featureLevel },
    }),
  }) as const;

const atFloor = {
  op: 'put',
  kind: 'cluster',
  object: { ...clusterDraft, featureLevel: floorLevel },
} as const;

/** Takes the plan's changes until there are none; gives the level. */
function settle(world: World): number | undefined {
  for (;;) {
    const { changes } = planLevel(world.store);
    if (changes.length === 0) return world.store.cluster()?.featureLevel;
    world.apply(changes);
  }
}

test('the level is what every manager that has told where it is can', () => {
  const world = new World(atFloor, manager('a', floorLevel + 2), manager('b', floorLevel + 1));
  expect(settle(world)).toBe(floorLevel + 1);
  world.apply([patchNode('b', { manager: { ...place, featureLevel: floorLevel + 3 } })]);
  expect(settle(world)).toBe(floorLevel + 2);
  // it is never lowered
  world.apply([patchNode('b', { manager: { ...place, featureLevel: floorLevel + 1 } })]);
  expect(settle(world)).toBe(floorLevel + 2);
});

test('a manager of the last release keeps the cluster where it is, and the plan says which', () => {
  const world = new World(
    atFloor,
    manager('a', floorLevel + 1),
    manager('b', floorLevel),
    manager('c', floorLevel),
  );
  expect(settle(world)).toBe(floorLevel);
  expect(planLevel(world.store).reasons).toEqual([
    { kind: 'managers-outdated', level: floorLevel, nodes: ['b', 'c'] },
  ]);
  world.apply([patchNode('b', { manager: undefined }), patchNode('c', { manager: undefined })]);
  expect(settle(world)).toBe(floorLevel + 1);
});

test('a manager below the level of the cluster does not start, and says what to install', () => {
  expect(() => requireLevel({ featureLevel: 2 }, 2)).not.toThrow();
  expect(() => requireLevel({}, 0)).not.toThrow();
  expect(() => requireLevel({ featureLevel: 2 }, 1)).toThrow(Incompatible);
  expect(() => requireLevel({ featureLevel: 2 }, 1)).toThrow(
    'the cluster is at feature level 2, and this natswarm supports at most level 1: install',
  );
});
