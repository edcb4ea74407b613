import { expect, test } from '@jest/globals';
import { sha256 } from '../../../../../actors/manager/leader/sha256.ts';
import {
  allClients,
  clientOf,
  hasClients,
  ownerOf,
  revokedBy,
} from '../../../../../domain/orchestration/sessions/client-identity.ts';
import { holdsPermission } from '../../../../../domain/interface/clients/permissions.ts';
import type { CommandContext } from '../../../../../domain/interface/commands/command.ts';
import { commands } from '../../../../../domain/interface/commands/mod.ts';
import { decideOnce } from '../../../../../domain/interface/commands/once.ts';
import { limits } from '../../../../../domain/common/limits.ts';
import type { Client } from '../../../../../domain/model/client.ts';
import type { Node, Task } from '../../../../../domain/model/objects.ts';
import { clientLabel } from '../../../../../domain/spec/labels/client.ts';
import { patchOf } from '../../../../../domain/store/changes.ts';
import { clusterOf, type World } from '../../orchestration/planners/world.ts';
import { file, service, Shop, withFiles } from '../../releases/world.ts';

const allowing = (allow: string) => ({ Labels: { [clientLabel]: allow } });

function create(world: World, Name: string, allow: string, task: object = {}) {
  const TaskTemplate = { ContainerSpec: { Image: 'app' }, ...task };
  const created = world.send('service.create', {
    spec: { Name, TaskTemplate, ...allowing(allow) },
  });
  world.settle();
  return created;
}

const running = (world: World, id: string): Task =>
  world.tasks(id).find(({ status }) => status.state === 'running') as Task;

const createClient = (world: World, Name: string, ...Allow: string[]) =>
  world.send('client.create', { spec: { Name, Allow } });

/** Decides a command as the leader does for a bus client. */
function sendAs(world: World, client: string, name: string, body: object): void {
  const ctx = {
    ...world.ctx(),
    random: () => 0,
    sha256,
    sender: `client ${client}`,
  } as CommandContext;
  world.apply(decideOnce(commands[name]!, world.store, ctx, body).changes);
}

function updateAs(world: World, client: string, id: string, change: object, rollback = ''): void {
  const { spec, meta } = world.service(id);
  const body = { id, version: meta.version, spec: { ...spec, ...change }, rollback };
  sendAs(world, client, 'service.update', body);
}

function watchRevocations(world: World): string[] {
  const revoked: string[] = [];
  world.onApplied = (applied) => void revoked.push(...revokedBy(world.store, applied));
  return revoked;
}

test('a task is a client with its service’s ID and name', () => {
  const world = clusterOf(1);
  expect(hasClients(world.store)).toBe(false);
  const { id } = create(world, 'tickets', 'read, logs  actors');
  const client = { id, spec: { Name: 'tickets', Allow: ['actors', 'logs', 'read'] } };
  expect(clientOf(world.store, running(world, id).id)).toMatchObject(client);
  expect(allClients(world.store)).toMatchObject([client]);
  expect(hasClients(world.store)).toBe(true);
  expect(clientOf(world.store, id)).toBeUndefined();
});

test.each<[string, (world: World, task: Task) => void]>([
  ['it fails', (world, task) => world.report(task, 'failed')],
  [
    'its node is lost',
    (world) => {
      world.lose('n1');
      world.run(12_000);
    },
  ],
  ['its node is removed', (world) => world.apply([{ op: 'delete', kind: 'node', id: 'n1' }])],
  ['its service is removed', (world, task) => world.send('service.remove', { id: task.serviceId })],
])('a task loses access and its connections when %s', (_, end) => {
  const world = clusterOf(1);
  const task = running(world, create(world, 'tickets', 'read').id);
  const revoked = watchRevocations(world);
  end(world, task);
  expect(clientOf(world.store, task.id)).toBeUndefined();
  expect(revoked).toEqual([task.id]);
});

test('changing the permissions replaces the task, and reordering them does not', () => {
  const world = clusterOf(1);
  const { id } = create(world, 'tickets', 'read,logs');
  const taskAfter = (Labels: Record<string, string>): string => {
    const { spec, meta } = world.service(id);
    world.send('service.update', { id, version: meta.version, spec: { ...spec, Labels } });
    world.run(60_000);
    return running(world, id).id;
  };
  const first = running(world, id).id;
  expect(taskAfter(allowing('logs read').Labels)).toBe(first);
  const second = taskAfter(allowing('read').Labels);
  expect(clientOf(world.store, second)?.spec.Allow).toEqual(['read']);
  const third = taskAfter({});
  expect(hasClients(world.store)).toBe(false);
  expect(new Set([first, second, third, taskAfter(allowing('').Labels)]).size).toBe(4);
});

test('a task keeps its permissions, its name and its events until an update replaces it', () => {
  const world = clusterOf(1);
  const { id } = create(world, 'tickets', 'read');
  const task = running(world, id);
  for (const Labels of [allowing('admin').Labels, {}, {}]) {
    const { spec, meta } = world.service(id);
    world.send('service.update', { id, version: meta.version, spec: { ...spec, Labels } });
    expect(clientOf(world.store, task.id)?.spec.Allow).toEqual(['read']);
    expect(ownerOf(world.store, id)).toBeDefined();
    expect(hasClients(world.store)).toBe(true);
    expect(() => createClient(world, 'tickets')).toThrow('already exists');
  }
});

test('a flooding task is blocked and disconnected, and its service is not', () => {
  const world = clusterOf(1);
  const { id } = create(world, 'tickets', 'read');
  const task = running(world, id);
  const revoked = watchRevocations(world);
  world.send('client.bar', { id: task.id });
  world.send('client.bar', { id: task.id });
  expect(clientOf(world.store, task.id)?.barredUntil).toBe(world.now + limits.clientBarredMs);
  expect(ownerOf(world.store, id)?.barredUntil).toBeUndefined();
  expect(revoked).toEqual([task.id]);
});

test('a service with the label owns persisted actors', () => {
  const world = clusterOf(1);
  const keep = (client: string) => world.send('actor.keep', { client, name: 'queue', state: '1' });
  const { id } = create(world, 'tickets', 'read');
  keep(id);
  expect([...world.store.list('actor')]).toMatchObject([{ client: id }]);
  world.create('web');
  expect(() => keep('web')).toThrow('not found');
});

test.each([
  ['raed', 'unknown right "raed"'],
  ['service:*', 'unknown right'],
  ['events:>', 'unknown right'],
  [Array.from({ length: 65 }, (_, i) => `service:s${i}`).join(), 'at most 64 permissions'],
])('an invalid label is refused (%#)', (allow, error) => {
  expect(() => create(clusterOf(1), 'tickets', allow)).toThrow(error);
});

test('a service and a stored client never share a name, even through a rollback', () => {
  const shop = new Shop();
  shop.deploy([service('web', 'app:1', {}, allowing('read'))]);
  expect(() => createClient(shop.world, 'Shop_Web')).toThrow('already exists');
  shop.deploy([service('web', 'app:2')]);
  expect(() => createClient(shop.world, 'shop_web')).toThrow('already exists');
  shop.deploy([service('web', 'app:3')]);
  createClient(shop.world, 'shop_web');
  const taken = 'a bus client named shop_web already exists';
  expect(() => shop.rollBack(1)).toThrow(taken);
  expect(() => shop.submit([service('web', 'app:4', {}, allowing('read'))])).toThrow(taken);
});

test.each([
  ['admin', 'actors', true],
  ['services', 'read', true],
  ['services', 'stack:shop', true],
  ['read', 'events:task', true],
  ['read', 'service.get:web', true],
  ['service:web', 'service.scale:web', true],
  ['service.scale', 'service.scale:web', true],
  ['services', 'admin', false],
  ['services', 'actors', false],
  ['services', 'node.update', false],
  ['read', 'logs', false],
  ['service:web', 'service:db', false],
  ['service:web', 'service.scale', false],
  ['service.scale:web', 'service:web', false],
])('%s includes %s: %s', (own, word, holds) => {
  expect(holdsPermission({ spec: { Allow: [own] } } as unknown as Client, word)).toBe(holds);
});

test('a client can scale a service with more permissions, and cannot change what it runs', () => {
  const world = clusterOf(1);
  const { id } = create(world, 'boss', 'admin');
  createClient(world, 'ci', 'services');
  const { TaskTemplate } = world.service(id).spec;
  for (const change of [
    { TaskTemplate: { ...TaskTemplate, ContainerSpec: { Image: 'other' } } },
    { TaskTemplate: { ...TaskTemplate, Placement: { Constraints: ['node.id==n1'] } } },
    { Labels: { ...allowing('admin').Labels, read: 'by a template' } },
    allowing('actors'),
  ])
    expect(() => updateAs(world, 'ci', id, change)).toThrow('which this client lacks');
  updateAs(world, 'ci', id, { Mode: { Replicated: { Replicas: 3 } } });
  updateAs(world, 'ci', id, allowing('read'));
  expect(() => updateAs(world, 'ci', id, {}, 'previous')).toThrow('which this client lacks');
});

test('a service grants only what all its tasks have, and a removed client nothing', () => {
  const world = clusterOf(1);
  const { id } = create(world, 'ci', 'services');
  const { spec } = world.service(id);
  const grant = (sender: string, allow: string): void =>
    sendAs(world, sender, 'service.create', { spec: { ...spec, Name: allow, ...allowing(allow) } });
  world.update(id, allowing('admin'));
  expect(() => grant('ci', 'admin')).toThrow('which this client lacks');
  expect(() => grant('removed', 'read')).toThrow('which this client lacks');
  grant('ci', 'read');
  world.run(60_000);
  grant('ci', 'admin');
});

test('releases and rotated secrets grant no permissions that the client lacks', () => {
  const shop = new Shop();
  const files = { secrets: [file('key', 'a')], configs: [file('page', 'b')] };
  const boss = (image: string) => service('boss', image, withFiles, allowing('actors'));
  shop.deploy([boss('app:1')], files);
  shop.deploy([boss('app:2')], files);
  createClient(shop.world, 'ci', 'release.submit', 'release.rollback', 'secret.rotate');
  const send = (name: string, body: object) => () => sendAs(shop.world, 'ci', name, body);
  const submit = (...services: object[]) =>
    send('release.submit', { id: 'shop', services, ...files });
  expect(submit(boss('app:3'))).toThrow('which this client lacks');
  expect(send('release.rollback', { id: 'shop' })).toThrow('which this client lacks');
  expect(send('secret.renew', { spec: file('key', 'c') })).toThrow('which this client lacks');
  expect(submit(boss('app:2'), service('web', 'app:1'))).not.toThrow();
});

test('warns if root-equivalent permissions can reach a worker', () => {
  const world = clusterOf(1);
  const onManagers = { Placement: { Constraints: ['node.role==manager'] } };
  expect(create(world, 'a', 'read,service:web').warnings).toEqual([
    expect.stringContaining('root-equivalent permissions (service:web) and can run on a worker'),
  ]);
  expect(create(world, 'b', 'admin', onManagers).warnings).toBeNull();
  expect(create(world, 'c', 'read').warnings).toBeNull();
});

test('warns if tasks cannot reach the bus', () => {
  const world = clusterOf(1);
  const on = (...names: string[]) => ({ Networks: names.map((Target) => ({ Target })) });
  world.send('network.create', { spec: { Name: 'closed', Driver: 'overlay', Internal: true } });
  world.send('network.create', { spec: { Name: 'open', Driver: 'overlay' } });
  expect(create(world, 'a', 'read', on('closed')).warnings).toEqual([
    expect.stringContaining('all their networks are internal'),
  ]);
  expect(create(world, 'b', 'read', on('closed', 'open')).warnings).toBeNull();
  const manager = { bus: '127.0.0.1:7946' } as Required<Node>['manager'];
  world.apply([patchOf('node', 'n1', { role: 'manager', manager })]);
  expect(create(world, 'c', 'read').warnings).toEqual([
    expect.stringContaining('loopback address (127.0.0.1:7946)'),
  ]);
  expect(create(world, 'd', 'read', on('host')).warnings).toBeNull();
});

test.each([
  ['node.role==worker', true],
  ['node.role!=manager', true],
  ['node.platform.os==linux', true],
  ['node.labels.ops==yes', true],
  ['node.hostname==later', true],
  ['node.id!=n1', true],
  ['Node.Role == Manager', false],
  ['node.role!=worker', false],
  ['node.id==n1', false],
])('in a swarm of managers, %s warns of workers: %s', (constraint, warns) => {
  const world = clusterOf(1);
  world.apply([patchOf('node', 'n1', { role: 'manager' })]);
  const { warnings } = create(world, 'a', 'admin', { Placement: { Constraints: [constraint] } });
  expect(JSON.stringify(warnings).includes('can run on a worker')).toBe(warns);
});
