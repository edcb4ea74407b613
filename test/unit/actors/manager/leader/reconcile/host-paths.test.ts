import { expect, test } from '@jest/globals';
import { hostPathsOf } from '../../../../../../actors/manager/leader/reconcile/host-paths.ts';
import { pinnedPathsOn } from '../../../../../../domain/maintenance/dependents.ts';
import { clusterOf } from '../../../../domain/orchestration/planners/world.ts';

/** A running task with a bind mount, and a new leader whose requests get these responses in turn. */
function build(...responses: unknown[]) {
  const world = clusterOf(1);
  world.storageOf = () => 'unknown';
  const Mounts = [{ Type: 'bind', Source: '/srv/pg', Target: '/data' }] as const;
  world.create('db', { task: { ContainerSpec: { Image: 'db:1', Mounts } } });
  world.run(1_000);
  const requests: unknown[] = [];
  const reconciler = hostPathsOf({
    view: world.store,
    now: () => world.now,
    report: () => undefined,
    bus: {
      async request(_subject, body) {
        const response = responses[requests.push(body) - 1];
        if (response instanceof Error) throw response;
        return response;
      },
    },
    async propose(decide) {
      const { changes, result } = decide(world.store, world.ctx());
      world.apply(changes);
      return { result, index: world.store.index };
    },
  });
  return { world, requests, reconciler, pinned: () => pinnedPathsOn(world.store, 'n1') };
}

const local = { storages: ['local'] };

test('a task that already runs is recorded, and its node is queried only once', async () => {
  const { world, requests, reconciler, pinned } = build(local);
  expect((await reconciler.plan()).wakeAt).toBeUndefined();
  world.run(60_000);
  await reconciler.plan();
  expect([pinned(), requests]).toEqual([['/srv/pg'], [{ ask: 'classify', paths: ['/srv/pg'] }]]);
});

test.each([
  ['does not respond', new Error('timeout')],
  ['cannot find out', { storages: ['unknown'] }],
  ['omits the path', { storages: [] }],
  ['sends a malformed response', { storages: [{ path: '/etc' }] }],
])('a node that %s is queried again after 10 s', async (_, response) => {
  const { world, requests, reconciler, pinned } = build(response, local);
  expect((await reconciler.plan()).wakeAt).toBe(world.now + 10_000);
  await reconciler.plan();
  expect([pinned(), requests.length]).toEqual([[], 1]);
  world.run(10_000);
  await reconciler.plan();
  expect(pinned()).toEqual(['/srv/pg']);
});
