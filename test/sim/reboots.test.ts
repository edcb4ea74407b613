import { expect, test } from '@jest/globals';
import type { Task } from '../../domain/model/objects.ts';
import type { Mount } from '../../domain/model/spec.ts';
import { rebootLabels } from '../../domain/spec/labels/reboot.ts';
import {
  type Fate,
  forever,
  replicas,
  type SpecPatch,
} from '../unit/domain/orchestration/planners/world.ts';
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

/** Four pinned replicas that need 40 s to start, one on each node. The first one meets `misfortune`. */
async function startBeside(misfortune: Fate, mode: SpecPatch = replicas(4)) {
  const { scenario, world, nodesOf } = await start();
  const usual = world.fate;
  const first = { fate: misfortune };
  const isFirst = ({ slot, nodeId }: Task): boolean => (slot > 0 ? slot === 1 : nodeId === 'n1');
  world.fate = (task) => (task.serviceId === 'db' && isFirst(task) ? first.fate : usual(task));
  world.startMs = (task) => (task.serviceId === 'db' && !isFirst(task) ? 40_000 : 0);
  const Mounts = [{ Type: 'volume', Source: 'db-{{.Task.Slot}}', Target: '/data' }] as const;
  world.create('db', {
    ...mode,
    Labels: { 'natswarm.volumes': 'pinned' },
    task: { ContainerSpec: { Image: 'good:1', Mounts }, Placement: { MaxReplicas: 1 } },
  });
  await scenario.run(120_000);
  const troubled = world.tasks('db').find(isFirst)?.nodeId ?? '';
  const others = scenario.nodeIds.filter((id) => id !== troubled);
  expect(nodesOf('db')).toEqual(expect.arrayContaining(others));
  return { scenario, world, nodesOf, first, troubled, others };
}

const crashing: Fate = { runsMs: 1_000, ends: 'failed' };

test.each<[string, Fate, SpecPatch]>([
  ['crashes at once', crashing, replicas(4)],
  ['crashes after 25 s', { runsMs: 25_000, ends: 'failed' }, replicas(4)],
  ['cannot start', { fails: 'starting' }, replicas(4)],
  ['of a global service crashes', crashing, { Mode: { Global: {} } }],
])('each reboot waits for the replica that ran, while another one %s', async (_, fate, mode) => {
  const { scenario, nodesOf, troubled, others } = await startBeside(fate, mode);
  for (const id of others) {
    expect(await reboot(scenario, id)).toBeUndefined();
    expect(nodesOf('db')).toEqual(expect.arrayContaining(others));
  }
  expect(await reboot(scenario, troubled)).toBeUndefined();
});

test('a reboot waits for the replica that ran, while another one has no node', async () => {
  const { scenario, nodesOf, others } = await startBeside(forever, replicas(5));
  expect([await reboot(scenario, others[0] ?? ''), nodesOf('db').length]).toEqual([undefined, 4]);
});

test('a replica that leaves its restart loop does not stand in for the rebooted one', async () => {
  const { scenario, world, nodesOf, first, others } = await startBeside(crashing);
  world.onLost = () => {
    first.fate = forever;
  };
  expect([await reboot(scenario, others[0] ?? ''), nodesOf('db').length]).toEqual([undefined, 4]);
});

test('a reboot fails if a replica does not return beside a restart loop, and waits for it again when it is repeated', async () => {
  const { scenario, world, others } = await startBeside(crashing);
  const [id = ''] = others;
  const { hasImage } = world;
  world.onLost = () => {
    world.hasImage = ({ serviceId, nodeId }) => serviceId !== 'db' || nodeId !== id;
  };
  let Labels = {};
  scenario.chores.push(() => {
    const { Labels: present } = world.store.node(id)!.spec;
    if (rebootLabels.services in present) Labels = present;
  });
  const timeout = /^waited 120 s for db to run/;
  expect((await reboot(scenario, id))?.message).toMatch(timeout);
  world.node(id, { spec: { Labels } });
  expect((await reboot(scenario, id))?.message).toMatch(timeout);
  world.node(id, { spec: { Labels } });
  world.onLost = () => {
    world.hasImage = hasImage;
  };
  expect(await reboot(scenario, id)).toBeUndefined();
});

test('a stateless service moves, although one of its replicas is in a restart loop', async () => {
  const { scenario, world, nodesOf } = await start();
  const usual = world.fate;
  world.fate = (task) => (task.serviceId === 'api' && task.slot === 1 ? crashing : usual(task));
  world.create('api', replicas(2));
  await scenario.run(60_000);
  const id = world.tasks('api').find(({ slot }) => slot === 2)?.nodeId ?? '';
  expect(await reboot(scenario, id)).toBeUndefined();
  expect(nodesOf('api')).not.toEqual([]);
});
