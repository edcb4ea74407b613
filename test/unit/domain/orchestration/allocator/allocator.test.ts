import { expect, test } from '@jest/globals';
import { Allocator } from '../../../../../domain/orchestration/allocator/allocator.ts';
import type { Task } from '../../../../../domain/model/objects.ts';
import type { Change } from '../../../../../domain/store/changes.ts';
import type { View } from '../../../../../domain/store/view.ts';
import { clusterDraft } from '../../interface/commands/helpers.ts';
import { aNetwork } from '../network/state.ts';
import { World } from '../planners/world.ts';
import { NetworkWorld } from './world.ts';

const tiny = (Subnet: string) => ({ IPAM: { Config: [{ Subnet }] } });
const addressesOf = ({ addresses = [] }: Task): readonly string[] =>
  addresses.map(({ address }) => address);

test('a service gets a virtual IP on each of its networks, and its tasks an address', () => {
  const world = new NetworkWorld();
  const [a, b] = [world.network('a'), world.network('b')];
  const id = world.serve('web', { on: ['b', 'a'], ports: [{ TargetPort: 80 }], replicas: 2 });
  world.run(1_000);
  const ingress = world.ingress()?.id ?? '';
  expect(world.service(id).endpoint).toEqual({
    virtualIps: [
      { networkId: ingress, address: '10.255.0.3' },
      { networkId: b, address: '10.0.2.2' },
      { networkId: a, address: '10.0.1.2' },
    ],
    ports: [{ Protocol: 'tcp', TargetPort: 80, PublishedPort: 30_000, PublishMode: 'ingress' }],
  });
  expect(world.store.node('n1')?.mesh).toEqual({ index: 1, address: '10.255.0.2' });
  const [first, second] = world.tasks(id);
  expect(first?.addresses).toEqual([
    { networkId: b, address: '10.0.2.3' },
    { networkId: a, address: '10.0.1.3' },
    { networkId: ingress, address: '10.255.0.4' },
  ]);
  expect(second && addressesOf(second)).toEqual(['10.0.2.4', '10.0.1.4', '10.255.0.5']);
  expect([first?.status.state, second?.status.state]).toEqual(['running', 'running']);
});

test('names that lead to the tasks themselves need no virtual IP, and others no addresses', () => {
  const world = new NetworkWorld();
  world.network('a');
  const direct = world.serve('direct', { on: ['a'], mode: 'dnsrr' });
  const host = { TargetPort: 80, PublishedPort: 80, PublishMode: 'host' };
  const plain = world.serve('plain', { on: ['bridge'], ports: [host] });
  expect(world.service(plain).endpoint).toBeUndefined();
  world.plan(plain);
  expect(world.tasks(plain)[0]?.status.state).toBe('pending');
  world.run(1_000);
  expect(world.service(direct).endpoint).toBeUndefined();
  expect(world.addresses(direct)).toEqual([['10.0.1.2']]);
  expect(world.addresses(plain)).toEqual([[]]);
});

test('on networks that end at their nodes the engines give the addresses', () => {
  const world = new NetworkWorld();
  world.network('a');
  const lan = world.network('lan', { Driver: 'macvlan' });
  const id = world.serve('web', { on: ['lan', 'a'] });
  const only = world.serve('only', { on: [lan] });
  world.run(1_000);
  expect(world.service(id).endpoint?.virtualIps).toHaveLength(1);
  expect(world.service(only).endpoint).toBeUndefined();
  expect(world.addresses(id)).toEqual([['10.0.1.3']]);
  expect(world.addresses(only)).toEqual([[]]);
  expect(world.tasks(only)[0]?.status.state).toBe('running');
});

test('a published port stays over updates while its target does, and is free when it is given up', () => {
  const world = new NetworkWorld();
  const id = world.serve('web', { ports: [{ TargetPort: 80 }, { TargetPort: 81 }] });
  const published = (service = id) =>
    world.service(service).endpoint?.ports.map(({ PublishedPort }) => PublishedPort);
  world.run(1_000);
  expect(published()).toEqual([30_000, 30_001]);
  world.change(id, { ports: [{ TargetPort: 82 }, { TargetPort: 81 }], replicas: 2 });
  world.run(1_000);
  expect(published()).toEqual([30_002, 30_001]);
  const other = world.serve('other', { ports: [{ TargetPort: 80, PublishedPort: 30_000 }] });
  world.run(1_000);
  expect(published(other)).toEqual([30_000]);
  world.change(id, {});
  // at once: nobody has to wait for the allocator
  const third = world.serve('third', { ports: [{ TargetPort: 80, PublishedPort: 30_001 }] });
  world.run(1_000);
  expect(published(third)).toEqual([30_001]);
  expect(world.service(id).endpoint).toBeUndefined();
});

test('a full network is the reason that its tasks tell, and they go on when there is room', () => {
  const world = new NetworkWorld();
  const a = world.network('a', tiny('10.9.0.0/29'));
  const id = world.serve('web', { on: ['a'], replicas: 6 });
  world.run(1_000);
  const waiting = (): readonly Task[] =>
    world.tasks(id).filter(({ status }) => status.state === 'new');
  const full = 'no address is free on network a (10.9.0.0/29)';
  expect(waiting().map(({ status }) => status.err)).toEqual([full, full]);
  const { reasons } = world.allocator.pass(world.store, world.ctx());
  expect(reasons).toEqual([{ kind: 'network-full', network: 'a', range: '10.9.0.0/29', count: 2 }]);
  const [first] = world.tasks(id).filter(({ status }) => status.state === 'running');
  world.report(first as Task, 'failed');
  world.run(60_000);
  expect(waiting()).toHaveLength(2);
  world.change(id, { on: ['a'], replicas: 4 });
  world.run(60_000);
  expect(waiting()).toEqual([]);
  expect(new Set(world.addresses(id).flat()).size).toBe(4);
  expect(a).toBe(world.tasks(id)[0]?.addresses?.[0]?.networkId);
});

test('an address that was given back is the last to be given again, under a new leader, too', () => {
  const world = new NetworkWorld();
  world.network('a');
  const id = world.serve('web', { on: ['a'] });
  const seen: string[] = [];
  for (let i = 0; i < 4; i++) {
    world.run(60_000);
    seen.push(...world.addresses(id).flat());
    const running = world.tasks(id).find(({ status }) => status.state === 'running');
    world.report(running as Task, 'failed');
    if (i === 1) world.allocator = new Allocator(world.store.clone());
  }
  expect(seen).toEqual(['10.0.1.3', '10.0.1.4', '10.0.1.5', '10.0.1.6']);
});

test('nodes move to another ingress network, and keep only their index while there is none', () => {
  const world = new NetworkWorld(2);
  world.run(1_000);
  const places = () => [...world.store.list('node')].map(({ mesh }) => mesh);
  expect(places()).toEqual([
    { index: 1, address: '10.255.0.2' },
    { index: 2, address: '10.255.0.3' },
  ]);
  world.command('network.remove', { id: world.ingress()?.id });
  world.run(1_000);
  expect(places()).toEqual([{ index: 1 }, { index: 2 }]);
  world.network('mine', { Ingress: true, ...tiny('10.9.0.0/29') });
  world.run(1_000);
  expect(places().map((mesh) => mesh?.address)).toEqual(['10.9.0.2', '10.9.0.3']);
  world.addNode('n3');
  world.run(1_000);
  expect(places().at(-1)?.address).toBe('10.9.0.4');
});

test('of two services whose specs say the same port one has it, and the other says why it waits', () => {
  const world = new NetworkWorld();
  const ports = [{ TargetPort: 80, PublishedPort: 80 }];
  const first = world.serve('first', { ports });
  world.run(1_000);
  const second = world.serve('second', {});
  // as an automatic rollback does
  const { spec } = world.service(first);
  const fields = { spec: { ...spec, Name: 'second' }, specVersion: 2 };
  world.apply([{ op: 'patch', kind: 'service', id: second, fields }]);
  world.run(1_000);
  const waits = world.tasks(second).find(({ status }) => status.state === 'new');
  expect(waits?.status.err).toBe('port tcp/80 is published by service first');
  world.command('service.remove', { id: first });
  world.run(60_000);
  expect(world.service(second).endpoint?.ports).toHaveLength(1);
  expect(world.tasks(second).at(-1)?.status.state).toBe('running');
});

test('what cannot be read of one service is no other’s trouble', () => {
  const world = new NetworkWorld();
  const id = world.serve('web', { ports: [{ TargetPort: 80 }] });
  const { spec, specVersion } = world.service(id);
  const TaskTemplate = { ...spec.TaskTemplate, Networks: 7 as never };
  const object = { id: 'bad', spec: { ...spec, Name: 'bad', TaskTemplate }, specVersion };
  world.apply([{ op: 'put', kind: 'service', object }]);
  const { changes, reasons } = world.allocator.pass(world.store, world.ctx());
  expect(changes.some((change) => 'id' in change && change.id === id)).toBe(true);
  expect(reasons).toEqual([
    { kind: 'object-unreadable', object: 'service bad', error: expect.any(String), count: 1 },
  ]);
});

test('a pass has as many changes as one may have, and says that there are more', () => {
  const world = new NetworkWorld();
  world.network('a');
  const id = world.serve('web', { on: ['a'], replicas: 5 });
  world.plan(id);
  const sizes: number[] = [];
  for (let more = true; more;) {
    const pass = world.allocator.pass(world.store, world.ctx(), 3);
    world.apply(pass.changes);
    sizes.push(pass.changes.length);
    more = pass.more;
  }
  // a node, a service and five tasks
  expect(sizes).toEqual([3, 3, 1]);
});

test('with 10,000 services a pass looks at none but those that wait', () => {
  const world = new World(3);
  world.apply([{ op: 'put', kind: 'cluster', object: clusterDraft }]);
  const services = 10_000;
  const networkIds = Array.from({ length: 10 }, (_, i) => `network${i}`);
  const changes: Change[] = networkIds.map((id, i) => ({
    op: 'put',
    kind: 'network',
    object: aNetwork(id, i, { Ingress: i === 0 }),
  }));
  const service = (i: number): Change => ({
    op: 'put',
    kind: 'service',
    object: {
      id: `s${i}`,
      specVersion: 1,
      spec: {
        Name: `s${i}`,
        Labels: {},
        Mode: { Replicated: { Replicas: 1 } },
        TaskTemplate: {
          ContainerSpec: { Image: 'app' },
          ForceUpdate: 0,
          Networks: networkIds.slice(1).map((Target) => ({ Target })),
        },
        EndpointSpec: {
          Ports: [
            { Protocol: 'tcp', TargetPort: 80, PublishedPort: i + 1, PublishMode: 'ingress' },
          ],
        },
      },
    },
  });
  for (let i = 0; i < services; i++) changes.push(service(i));
  world.apply(changes);
  for (let more = true; more;) {
    const pass = world.allocator.pass(world.store, world.ctx());
    world.apply(pass.changes);
    more = pass.more;
  }
  let listed = 0;
  const watched: View = new Proxy(world.store, {
    get(store, name) {
      if (name === 'list') listed += 1;
      const value: unknown = Reflect.get(store, name, store);
      return typeof value === 'function' ? value.bind(store) : value;
    },
  });
  world.apply([service(services)]);
  world.plan(`s${services}`);
  const pass = world.allocator.pass(watched, world.ctx());
  world.apply(pass.changes);
  expect(pass.changes).toHaveLength(2);
  expect(listed).toBe(0);
  expect(world.service(`s${services}`).endpoint?.virtualIps).toHaveLength(10);
  expect(world.tasks(`s${services}`)[0]?.addresses).toHaveLength(10);
});

test('tasks get addresses from the first subnet that has any left, and virtual addresses, too', () => {
  const world = new NetworkWorld();
  const Config = [{ Subnet: '10.9.0.0/29' }, { Subnet: '10.9.1.0/29', IPRange: '10.9.1.4/30' }];
  world.network('a', { IPAM: { Config } });
  const id = world.serve('web', { on: ['a'], replicas: 9 });
  world.run(1_000);
  expect(world.service(id).endpoint?.virtualIps[0]?.address).toBe('10.9.0.2');
  const first = [3, 4, 5, 6].map((n) => [`10.9.0.${n}`]);
  // the last address of the subnet is for all
  const second = [4, 5, 6].map((n) => [`10.9.1.${n}`]);
  expect(world.addresses(id)).toEqual([...first, ...second, [], []]);
  expect(world.tasks(id).find(({ addresses }) => addresses === undefined)?.status.err).toBe(
    'no address is free on network a (10.9.0.0/29 and 10.9.1.4/30)',
  );
  world.change(id, { on: ['a'], replicas: 2 });
  world.run(60_000);
  world.change(id, { on: ['a'], replicas: 3 });
  world.run(1_000);
  expect(world.addresses(id)).toHaveLength(3);
  expect(
    world
      .addresses(id)
      .flat()
      .every((address) => address.startsWith('10.9.0.')),
  ).toBe(true);
});
