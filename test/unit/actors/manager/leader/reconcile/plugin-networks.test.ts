import { expect, test } from '@jest/globals';
import { PluginNetworks } from '../../../../../../actors/manager/leader/reconcile/plugin-networks.ts';
import type { NetworkDrivers } from '../../../../../../actors/manager/ports.ts';
import { limits } from '../../../../../../domain/common/limits.ts';
import { reasonText } from '../../../../../../domain/model/reason.ts';
import { patchNode } from '../../../../../../domain/store/changes.ts';
import { settle } from '../../../../../support/settle.ts';
import { VirtualClock } from '../../../../../../simulation/virtual-clock.ts';
import { NetworkWorld } from '../../../../domain/orchestration/allocator/world.ts';

const driver = 'wires:latest';

/** A leader whose plugin does as `allocate` says, and a service on a network of it. */
function build(allocate: NetworkDrivers['allocate']) {
  const clock = new VirtualClock();
  const world = new NetworkWorld();
  const engine = { version: '28', labels: {}, plugins: [{ type: 'Network', name: driver }] };
  const { description } = world.store.node('n1') ?? {};
  world.apply([patchNode('n1', { description: { ...description, engine } as never })]);
  const events: string[] = [];
  const freed: string[] = [];
  const plans = new PluginNetworks({
    view: world.store,
    clock,
    now: () => clock.now(),
    report: (event) => void events.push(event),
    propose: async (decide) => {
      const { changes, result } = decide(world.store, world.ctx() as never);
      if (changes.length > 0) world.apply(changes);
      return { result, index: world.store.index };
    },
    networkDrivers: {
      find: async () => undefined,
      allocate,
      free: async ({ id }) => void freed.push(id),
    },
  });
  const spec = { Name: 'plugged', Driver: 'wires', Options: { colour: 'red' } };
  const id = world.command('network.create', { spec }, undefined, {
    name: driver,
    isGlobal: true,
  }).id;
  const service = world.serve('web', { on: ['plugged'], replicas: 2 });
  return { world, clock, plans, events, freed, id, service };
}

test('tasks get addresses of a plugin’s network when the plugin has given its options', async () => {
  const { world, plans, id, service, freed } = build(async ({ spec }) => ({
    ...spec.Options,
    segment: '7',
  }));
  world.run(1_000);
  const [waiting] = world.tasks(service);
  expect(waiting?.status).toMatchObject({
    state: 'new',
    err: reasonText({ kind: 'network-not-made', network: 'plugged', error: undefined }),
  });
  expect(await plans.plan()).toMatchObject({ idle: false, wakeAt: undefined });
  expect(world.store.get('network', id)).toMatchObject({
    plugin: {
      ranges: [{ subnet: '10.0.1.0/24', gateway: '10.0.1.1' }],
      options: { colour: 'red', segment: '7' },
    },
  });
  world.run(1_000);
  const tasks = world.tasks(service);
  expect(tasks.map(({ pluginAddresses }) => pluginAddresses?.[0]?.address)).toEqual([
    '10.0.1.2',
    '10.0.1.3',
  ]);
  expect(tasks.map(({ addresses }) => addresses)).toEqual([[], []]);
  expect(world.service(service).endpoint).toBeUndefined();
  expect(await plans.plan()).toMatchObject({ idle: true });
  const before = world.store.get('network', id);
  plans.observe([{ kind: 'network', id, before, after: undefined }]);
  await settle();
  expect(freed).toEqual([id]);
});

test('a plugin that fails or does not respond is called again, and tasks say why they wait', async () => {
  let fails = true;
  const { world, plans, events, service, clock } = build(async () => {
    if (fails) throw new Error('no segment is left');
    return new Promise(() => undefined);
  });
  expect((await plans.plan()).wakeAt).toBe(clock.now() + 5_000);
  world.run(1_000);
  expect(world.tasks(service)[0]?.status.err).toBe(
    reasonText({ kind: 'network-not-made', network: 'plugged', error: 'no segment is left' }),
  );
  expect(events).toEqual(['network_not_allocated']);
  fails = false;
  const planned = plans.plan();
  await settle();
  clock.advance(limits.networkPluginMs);
  expect(await planned).toMatchObject({ idle: false });
  world.run(1_000);
  expect(world.tasks(service)[0]?.status.err).toContain('no response within 15 s');
});
