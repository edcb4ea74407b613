import { expect, test } from '@jest/globals';
import { taskDraft, World } from './helpers.ts';

const AccessMode = { MountVolume: {} };
const body = (cluster: object = {}, more: object = {}) => ({
  spec: { Name: 'disk', Driver: 'csi', ClusterVolumeSpec: { AccessMode, ...cluster }, ...more },
});
const build = () => new World();

test('a volume has the defaults of Docker, and its availability changes', () => {
  const world = build();
  const { id } = world.run('volume.create', body()) as { readonly id: string };
  const spec = () => world.store.get('volume', id)?.spec;
  expect(spec()).toEqual({
    Name: 'disk',
    Labels: {},
    Driver: { Name: 'csi' },
    AccessMode: { Scope: 'single', Sharing: 'none', MountVolume: {} },
    Availability: 'active',
  });
  const version = world.store.get('volume', id)?.meta.version ?? 0;
  const update = (Availability: string, of = version) =>
    world.run('volume.update', { id, version: of, spec: { Spec: { Availability } } });
  expect(() => update('drain', version - 1)).toThrow('update out of sequence');
  update('drain');
  expect(spec()?.Availability).toBe('drain');
  expect(() => world.run('volume.create', body())).toThrow('name conflicts');
});

test.each([
  ['meta: name must be provided', body({}, { Name: '' })],
  ['AccessMode must not be nil', { spec: { Name: 'x', ClusterVolumeSpec: {} } }],
  ['must specify either Mount or Block access type', body({ AccessMode: {} })],
  ['secrets not found: a, b', body({ Secrets: ['a', 'b'].map((Secret) => ({ Secret })) })],
])('refused: %s', (text, input) => {
  expect(() => build().run('volume.create', input)).toThrow(text);
});

test('a volume of another swarm is taken over with its ID, under which nodes have mounted it', () => {
  const world = build();
  const ID = 'v'.repeat(25);
  const take = (ClusterVolume: object, Name = 'disk') =>
    world.run('volume.create', body({}, { Name, ClusterVolume }));
  expect(() => take({ ID: 'x', Info: { VolumeID: 'a' } })).toThrow('needs its ID');
  expect(() => take({ ID })).toThrow('needs the VolumeID');
  const info = { VolumeID: 'a', VolumeContext: { b: 'c' } };
  const on = (NodeID: string) => ({ PublishStatus: [{ NodeID, PublishContext: { d: 'sdb' } }] });
  expect(() => take({ ID, Info: info, ...on('nobody') })).toThrow('node nobody not found');
  expect(take({ ID, Info: info, ...on('n1') })).toEqual({ id: ID });
  expect(world.store.get('volume', ID)).toMatchObject({
    info,
    spec: { Name: 'disk' },
    publications: [{ nodeId: 'n1', state: 'published', context: { d: 'sdb' } }],
  });
  expect(() => take({ ID, Info: info }, 'other')).toThrow('already exists');
});

test('a volume is not forgotten while a task writes to it', () => {
  const world = build();
  const { id } = world.run('volume.create', body()) as { readonly id: string };
  const volumes = [{ id, source: 'disk', target: '/disk' }];
  world.apply([{ op: 'put', kind: 'task', object: taskDraft('t1', { volumes }) }]);
  const remove = () => world.run('volume.remove', { id, force: true });
  expect(remove).toThrow('volume is still in use by service web: stop its tasks first');
  const status = { state: 'down', message: '', addr: '' } as const;
  world.apply([{ op: 'patch', kind: 'node', id: 'n1', fields: { status } }]);
  remove();
  expect(world.store.get('volume', id)).toBeUndefined();
});
