import { expect, test } from '@jest/globals';
import type { Task } from '../../domain/model/objects.ts';
import type { Mount } from '../../domain/model/spec.ts';
import { containersOf } from './combination/containers.ts';
import { reboot } from './combination/reboot.ts';
import { Scenario } from './combination/scenario.ts';
import type { Shop } from './combination/shop.ts';

const plain = { canaries: 0, hasCheck: false, hasJob: false, hasWindow: false, isRouted: false };

async function start(update: object = {}) {
  const scenario = new Scenario(1, { ...plain, policy: '', hasShop: true }, update);
  await scenario.run(60_000);
  const { world } = scenario;
  const nodesOf = (name: string): readonly string[] =>
    containersOf(world, world.store.serviceByName(name)!).map(({ nodeId }) => nodeId);
  return { scenario, world, nodesOf, shop: scenario.shop as Shop };
}

test.each(
  ['start-first', 'stop-first'].flatMap((Order) =>
    ['pause', 'rollback', 'continue'].map((FailureAction) => ({ Order, FailureAction })),
  ),
)('a service that cannot start elsewhere stops the reboot: %j', async (update) => {
  const { scenario, world, nodesOf, shop } = await start(update);
  const [id = ''] = nodesOf('shop_app');
  scenario.pickyNodes.add(id);
  world.onLost = () => expect('a reboot').toBe('none');
  expect((await reboot(scenario, id))?.message).toMatch(
    /^not rebooted, because shop_app cannot start on another node \([^;]+\)$/,
  );
  expect([nodesOf('shop_app').length, shop.app.updateStatus?.state ?? 'completed']).toEqual([
    2,
    'completed',
  ]);
});

test('a paused update stops the reboot, which would start its broken version', async () => {
  const { scenario, nodesOf, shop } = await start({ Order: 'start-first', FailureAction: 'pause' });
  shop.update('broken:2');
  await scenario.run(30_000);
  const nodes = nodesOf('shop_app');
  expect((await reboot(scenario, nodes[0] ?? ''))?.message).toContain('shop_app is paused');
  expect(nodesOf('shop_app')).toEqual(nodes);
});

const bind = (Source: string, ReadOnly = false): Mount => ({
  Type: 'bind',
  Source,
  Target: '/x',
  ReadOnly,
});

test.each([
  ['data', bind('/srv/data'), {}, true],
  ['data with the policy any', bind('/srv/data'), { 'natswarm.volumes': 'any' }, false],
  ['files that it only reads', bind('/srv/data', true), {}, false],
  ['a socket', bind('/var/run/docker.sock'), {}, false],
])('a service with a bind mount of %s', async (_, mount, Labels, stays) => {
  const { scenario, world, nodesOf } = await start();
  world.create('db', { Labels, task: { ContainerSpec: { Image: 'good:1', Mounts: [mount] } } });
  await scenario.run(10_000);
  const [id = ''] = nodesOf('db');
  const visited = new Set<string>();
  world.onReport = ({ serviceId, nodeId }: Task) => serviceId === 'db' && visited.add(nodeId);
  expect(await reboot(scenario, id)).toBeUndefined();
  expect([nodesOf('db').includes(id), visited.size]).toEqual([stays, stays ? 1 : 2]);
});

test('a database that crashes 10 s after the reboot fails it', async () => {
  const { scenario, world, nodesOf } = await start();
  const usual = world.fate;
  world.onLost = () => {
    world.fate = (task) =>
      task.serviceName === 'shop_db' ? { runsMs: 10_000, ends: 'failed' } : usual(task);
  };
  const error = await reboot(scenario, nodesOf('shop_db')[0] ?? '');
  expect(error?.message).toMatch(/^waited 120 s for shop_db to run/);
});

test('a service of another node that finishes meanwhile is neither awaited nor started again', async () => {
  const { scenario, world, nodesOf } = await start();
  const task = {
    RestartPolicy: { Condition: 'none' },
    Placement: { Constraints: ['node.id==n4'] },
  } as const;
  world.create('once', { image: 'finishing:1', task });
  await scenario.run(1_000);
  expect([nodesOf('once'), await reboot(scenario, 'n1')]).toEqual([['n4'], undefined]);
  expect(world.tasks('once')).toHaveLength(1);
});
