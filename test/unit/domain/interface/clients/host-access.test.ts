import { beforeEach, expect, test } from '@jest/globals';
import { shipReachOf } from '../../../../../domain/interface/clients/key-reach.ts';
import { patchOf } from '../../../../../domain/store/changes.ts';
import { World } from '../commands/helpers.ts';

let world: World;
beforeEach(() => {
  world = new World();
});

interface Parts {
  readonly container?: object;
  readonly task?: object;
  readonly labels?: object;
}

const specOf = (mark: string, { container, task, labels }: Parts = {}, Name = 'shop_web') => ({
  Name,
  Labels: { 'com.docker.stack.namespace': 'shop', 'natswarm.ship': mark, ...labels },
  TaskTemplate: { ContainerSpec: { Image: 'app', ...container }, ...task },
});
const mounting = (mount: object): Parts => ({
  container: { Mounts: [{ Target: '/x', ...mount }] },
});
const labelled = (name: string, value: string): Parts => ({
  container: { Labels: { [`natswarm.${name}`]: value } },
});
const driverOptions = { DriverConfig: { Options: { type: 'none', o: 'bind', device: '/' } } };

const hostAccess: readonly (readonly [string, Parts])[] = [
  ['a bind mount of /srv', mounting({ Type: 'bind', Source: '/srv', ReadOnly: true })],
  ['a bind mount of /', mounting({ Source: '/' })],
  [
    'a volume with driver options',
    mounting({ Type: 'volume', Source: 'v', VolumeOptions: driverOptions }),
  ],
  ['the capability CAP_SYS_ADMIN', { container: { CapabilityAdd: ['CAP_SYS_ADMIN'] } }],
  ['the capability ALL', { container: { CapabilityAdd: ['ALL'] } }],
  ['the capability CAP_NET_RAW', { container: { CapabilityAdd: ['CAP_NET_RAW'] } }],
  ['seccomp settings', { container: { Privileges: { Seccomp: { Mode: 'unconfined' } } } }],
  ['AppArmor settings', { container: { Privileges: { AppArmor: { Mode: 'disabled' } } } }],
  ['SELinux settings', { container: { Privileges: { SELinuxContext: { Disable: true } } } }],
  ["the host's network", { task: { Networks: [{ Target: 'host' }] } }],
  ['the label natswarm.privileged', labelled('privileged', 'true')],
  ['the label natswarm.devices', labelled('devices', '/dev/fuse')],
  ['the label natswarm.security-opt', labelled('security-opt', 'apparmor=unconfined')],
  ['the label natswarm.sidecar-of', labelled('sidecar-of', 'other')],
  [
    'the label natswarm.volumes.shared',
    { ...labelled('volumes.shared', 'true'), labels: { 'natswarm.volumes.anonymous': 'keep' } },
  ],
  ['the label natswarm.publish.take-over', { labels: { 'natswarm.publish.take-over': 'true' } }],
  [
    'the root-equivalent permission service:web',
    { labels: { 'natswarm.client.allow': 'read,service:web' } },
  ],
];

test.each(hostAccess)(
  'the mark is refused beside %s, also in a later update, and unsafe accepts it',
  (text, parts) => {
    const refusal = `because the service has ${text}. Remove that, or set natswarm.ship=unsafe`;
    expect(() => world.create(specOf('true', parts))).toThrow(refusal);
    const id = world.create(specOf('true'));
    expect(() => world.update(id, specOf('true', parts))).toThrow(refusal);
    world.update(id, specOf('unsafe', parts));
    expect(shipReachOf(world.store, ['ship:shop'])[1]).toBe(
      `Warning: shop_web has ${text}, so treat the key as root on its nodes.`,
    );
  },
);

test.each<Parts>([
  mounting({ Type: 'volume', Source: 'data' }),
  mounting({ Type: 'tmpfs' }),
  { container: { CapabilityAdd: ['CAP_NET_BIND_SERVICE', 'chown'], CapabilityDrop: ['ALL'] } },
  { container: { Privileges: { NoNewPrivileges: true, Seccomp: { Mode: 'default' } } } },
  { labels: { 'natswarm.client.allow': 'service.scale:web' } },
])('the mark is accepted beside %j', (parts) => {
  expect(world.service(world.create(specOf('true', parts))).spec.Labels['natswarm.ship']).toBe(
    'true',
  );
});

test.each(['yes', 'True', ''])('the value %j is refused', (mark) => {
  expect(() => world.create(specOf(mark))).toThrow('must be true, unsafe or false');
});

test.each(['natswarm.ship', 'natswarm.protect'])(
  'the label %s is refused beside a manager of the last release, which would ignore it',
  (label) => {
    world.apply([patchOf('cluster', world.store.cluster()?.id ?? '', { featureLevel: 29 })]);
    const spec = { ...specOf('true'), Labels: { [label]: 'true' } };
    expect(() => world.create(spec)).toThrow('feature level 30');
  },
);

test('the administrator learns of a network that leads to a service with host access', () => {
  world.run('network.create', { spec: { Name: 'front', Driver: 'overlay' } });
  const task = { Networks: [{ Target: 'front' }] };
  world.create(specOf('true', { task }));
  world.create(specOf('false', { task }, 'shop_db'));
  world.create(specOf('false', { task, ...mounting({ Source: '/' }) }, 'agent'));
  expect(shipReachOf(world.store, ['ship:shop']).slice(1)).toEqual([
    'Warning: shop_web shares a network with a service that has host access: agent.',
  ]);
});

test('the administrator learns what a key reaches', () => {
  expect(shipReachOf(world.store, ['view:shop'])).toEqual([]);
  expect(shipReachOf(world.store, ['ship:shop'])).toEqual([
    expect.stringContaining('can replace no image yet'),
  ]);
  const data = mounting({ Type: 'volume', Source: 'data' });
  world.create(specOf('true', { ...data, labels: { 'natswarm.client.allow': 'read' } }));
  world.create(specOf('true', {}, 'shop_worker'));
  world.create(specOf('false', data, 'shop_db'));
  expect(shipReachOf(world.store, ['ship:shop', 'view:staging'])).toEqual([
    'It can replace the images of shop_web and shop_worker, and so read their secrets.',
    'It can take images from staging, so whoever can change that stack supplies images to shop.',
    'Warning: shop_web has the permissions read, which its image gets too.',
    'Warning: shop_web shares a volume with shop_db.',
  ]);
});
