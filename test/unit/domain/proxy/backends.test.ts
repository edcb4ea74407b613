import { expect, test } from '@jest/globals';
import type { Node } from '../../../../domain/model/objects.ts';
import { patchNode } from '../../../../domain/store/changes.ts';
import { sitesOf } from '../../../../domain/proxy/sites.ts';
import { forever, type World } from '../orchestration/planners/world.ts';
import { publish, serve, withProxy } from './world.ts';

const isHeld = (world: World): boolean => sitesOf(world.store)[0]?.routes[0]?.isHeld === true;

/** An only replica has crashed three times, each after this time. Its fourth task does not serve yet. */
function afterCrashes(runsMs: number): World {
  const world = withProxy();
  world.fate = ({ serviceId, restarts = 0 }) =>
    serviceId === 'web' && restarts < 3 ? { runsMs, ends: 'failed' } : forever;
  publish(world, 'web', { host: 'a.example' });
  world.run(3 * runsMs + 18_000);
  expect(world.tasks('web').at(-1)?.restarts).toBe(3);
  return world;
}

test('requests are not held in a restart loop, but they are when the node is drained after the recovery', () => {
  const world = afterCrashes(1_000);
  expect(isHeld(world)).toBe(false);
  serve(world, 'web');
  world.run(3_600_000);
  world.node(world.tasks('web').at(-1)?.nodeId ?? '', { spec: { Availability: 'drain' } });
  world.run(1_000);
  expect(isHeld(world)).toBe(true);
});

test('requests are held for a replica that crashes only rarely', () => {
  expect(isHeld(afterCrashes(3_600_000))).toBe(true);
});

test('requests are not held in a restart loop while the daemon of its node is stopped', () => {
  const world = afterCrashes(1_000);
  const nodeId = world.tasks('web').at(-1)?.nodeId ?? '';
  const { status } = world.store.node(nodeId) as Node;
  const absence = {
    reason: 'daemon-stopped',
    since: world.now,
    until: world.now + 60_000,
  } as const;
  const stopped = { stoppedAt: world.now, heldUntil: absence.until, absence };
  world.apply([patchNode(nodeId, { ...stopped, status: { ...status, state: 'down' } })]);
  expect(isHeld(world)).toBe(false);
});
