// Releases that start the registry of their own images.

import { beforeEach, expect, test } from '@jest/globals';
import { replicas } from '../orchestration/planners/world.ts';
import { certify, http } from '../proxy/world.ts';
import { service, Shop } from './world.ts';

const port = (PublishedPort: number): object => ({
  EndpointSpec: { Ports: [{ TargetPort: 5_000, PublishedPort }] },
});
const hub = (spec: object, image = 'hub:1'): object => service('hub', image, {}, spec);
const web = (host: string, spec: object = {}): object => service('web', `${host}/web:2`, {}, spec);
const dependent = { Labels: { 'natswarm.start-after': 'hub' } };
const oldWeb = service('web', 'web:1');
const local = web('127.0.0.1:5000');

let shop: Shop;
beforeEach(() => {
  shop = new Shop();
  shop.registry = (image) =>
    image.includes('/') ? { state: 'failed', error: 'refused' } : { state: 'here' };
});

type Case = [title: string, before: object[], after: object[]];

test.each<Case>([
  ['is new', [], [local, hub(port(5_000))]],
  ['is reached by the name of a node', [], [web('n1:5000'), hub(port(5_000))]],
  ['is a dependency', [], [web('hub.example:5000', dependent), hub(port(5_000))]],
  ['runs the official image', [], [web('hub.example:5000'), hub(port(5_000), 'registry:2')]],
  ['is scaled up', [hub({ ...port(5_000), ...replicas(0) })], [local, hub(port(5_000))]],
  ['gets its port', [hub({})], [local, hub(port(5_000))]],
  ['is repaired', [hub(port(5_000), 'broken:1')], [local, hub(port(5_000))]],
])('an update waits for a registry that %s', (_, before, after) => {
  shop.deploy([oldWeb, ...before]);
  const id = shop.submit(after);
  shop.step(4_000);
  expect(shop.running()).toContain('web:1');
  expect(shop.finish(id).outcome).toBe('succeeded');
  expect(shop.running()).not.toContain('web:1');
});

test.each<Case>([
  ['a new dependency without a port', [], [web('127.0.0.1:5000', dependent), hub({})]],
  ['a new registry on another port', [], [local, hub(port(5_001), 'registry:2')]],
  ['a new web server', [], [web('hub.example', dependent), hub(port(443))]],
  [
    'a new service with the port of a remote registry',
    [],
    [web('hub.example:5000'), hub(port(5_000))],
  ],
  ['a registry without replicas', [], [local, hub({ ...port(5_000), ...replicas(0) })]],
  ['the update of a running registry', [hub(port(5_000))], [local, hub(port(5_000), 'hub:2')]],
  [
    'a registry that stays broken',
    [hub(port(5_000), 'broken:1')],
    [local, hub(port(5_000), 'broken:1')],
  ],
])('%s excuses no missing image', (_, before, after) => {
  shop.deploy([oldWeb, ...before]);
  expect(shop.deploy(after)).toMatchObject({ outcome: 'failed', isUnapplied: true });
});

test('a registry behind a new route is awaited until it has its certificate', () => {
  shop.world.send('proxy.enable', { email: 'ops@example.org' });
  shop.deploy([oldWeb]);
  shop.submit([web('hub.example'), hub({ Labels: http({ host: 'hub.example' }) })]);
  shop.step(20_000);
  expect(shop.running()).toContain('web:1');
  certify(shop.world, 'hub.example');
  shop.step(2_000);
  expect(shop.running()).toContain('hub.example/web:2');
});

test('if the registry never starts, the old task outlasts the release and its rollback', () => {
  shop.deploy([oldWeb]);
  const tasks = shop.world.tasks(shop.service('web').id);
  const { failure } = shop.deploy([local, hub(port(5_000), 'broken:1')]);
  expect(failure?.services).toContainEqual({
    name: 'shop_web',
    text: expect.stringContaining('waiting for shop_hub'),
  });
  shop.step(60_000);
  expect(shop.rollBack().outcome).toBe('succeeded');
  expect(shop.world.tasks(shop.service('web').id)).toEqual(tasks);
});
