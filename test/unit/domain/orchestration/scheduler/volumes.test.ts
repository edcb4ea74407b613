import { expect, test } from '@jest/globals';
import type { Mount } from '../../../../../domain/model/spec.ts';
import type { ClusterVolume, VolumeAccessMode } from '../../../../../domain/model/volume.ts';
import type { Change } from '../../../../../domain/store/changes.ts';
import { Cluster } from './cluster.ts';

const AccessMode: VolumeAccessMode = { Scope: 'single', Sharing: 'all', MountVolume: {} };

const volume = (
  id: string,
  mode: Partial<VolumeAccessMode> = {},
  fields: Partial<ClusterVolume> = {},
  more: Partial<ClusterVolume['spec']> = {},
): Change => ({
  op: 'put',
  kind: 'volume',
  object: {
    id,
    spec: {
      Name: id,
      Labels: {},
      Driver: { Name: 'csi' },
      AccessMode: { ...AccessMode, ...mode },
      Availability: 'active',
      ...more,
    },
    info: { VolumeID: `v-${id}`, AccessibleTopology: [{ Segments: { zone: 'z1' } }] },
    publications: [],
    ...fields,
  },
});

/** Nodes a and b are in zone z1, c is in z2, and d has no plugin. */
function build(...volumes: readonly Change[]) {
  const cluster = new Cluster();
  const csi = (id: string, zone: string) => [
    { PluginName: 'csi:latest', NodeID: id, AccessibleTopology: { Segments: { zone } } },
  ];
  cluster.node('d');
  cluster.node('c', { description: { csi: csi('c', 'z2') } });
  for (const id of ['a', 'b']) cluster.node(id, { description: { csi: csi(id, 'z1') } });
  cluster.apply(volumes);
  const task = (service: string, Source: string, fields: Partial<Mount> = {}): string => {
    const Mounts = [{ Type: 'cluster', Source, Target: '/data', ...fields } as const];
    return cluster.task(service, {
      spec: { ContainerSpec: { Image: 'x', Mounts }, ForceUpdate: 0 },
    });
  };
  const volumeOf = (id: string) => cluster.store.task(id)?.volumes?.map((one) => one.id);
  return { cluster, task, volumeOf };
}

const refusal = (why: string): string =>
  `no suitable node (cannot fulfill requested CSI volume mounts on 4 nodes: ${why})`;

test('a task comes to a node that reaches its volume, and so do others with it', () => {
  const { cluster, task, volumeOf } = build(volume('disk'));
  const first = task('one', 'disk');
  cluster.pass();
  expect(['a', 'b']).toContain(cluster.nodeOf(first));
  expect(volumeOf(first)).toEqual(['disk']);
  const second = task('two', 'disk');
  cluster.pass();
  expect(cluster.nodeOf(second)).toBe(cluster.nodeOf(first));
});

test('the volume of another scope is on several nodes', () => {
  const { cluster, task } = build(volume('disk', { Scope: 'multi' }));
  const tasks = ['one', 'one'].map((service) => task(service, 'disk'));
  cluster.pass();
  expect(tasks.map((id) => cluster.nodeOf(id)).toSorted()).toEqual(['a', 'b']);
});

test.each<[VolumeAccessMode['Sharing'], boolean, boolean, boolean]>([
  ['none', false, true, false],
  ['none', true, true, false],
  ['readonly', false, false, false],
  ['readonly', true, true, true],
  ['onewriter', false, true, false],
  ['onewriter', true, true, true],
  ['all', false, true, true],
])('sharing %s, read-only %s: first %s, second %s', (Sharing, ReadOnly, first, second) => {
  const { cluster, task } = build(volume('disk', { Sharing }));
  // one pass, so that what it has assigned counts
  const tasks = ['one', 'two'].map((service) => task(service, 'disk', { ReadOnly }));
  cluster.pass();
  expect(tasks.map((id) => cluster.nodeOf(id) !== '')).toEqual([first, second]);
});

test('of a group each task gets a free volume', () => {
  const { cluster, task, volumeOf } = build(
    ...['one', 'two'].map((id) => volume(id, { Sharing: 'none' }, {}, { Group: 'disks' })),
  );
  const tasks = ['s', 's', 's'].map((service) => task(service, 'group:disks'));
  cluster.pass();
  expect(tasks.flatMap((id) => volumeOf(id) ?? []).toSorted()).toEqual(['one', 'two']);
  expect(cluster.err(tasks[2] ?? '')).toContain('cannot fulfill requested CSI volume mounts');
});

const isNew = { info: undefined as never };
test.each<[string, Change[]]>([
  ['there is no volume disk', []],
  ['there is no volume disk; did you mean disc?', [volume('disc')]],
  ['volume disk is being created', [volume('disk', {}, isNew)]],
  [
    'volume disk is being created: plugin "csi" not found',
    [volume('disk', {}, { ...isNew, error: 'plugin "csi" not found' })],
  ],
  ['volume disk has availability pause', [volume('disk', {}, {}, { Availability: 'pause' })]],
  ['volume disk is being removed', [volume('disk', {}, { isRemoved: true })]],
  [
    'volume disk needs the plugin other, which node d does not have',
    [volume('disk', {}, {}, { Driver: { Name: 'other' } })],
  ],
])('a task waits and says: %s', (why, volumes) => {
  const { cluster, task } = build(...volumes);
  const id = task('one', 'disk');
  cluster.pass();
  expect(cluster.err(id)).toBe(refusal(why));
});

test('a task says who uses its volume, and whose return it waits for', () => {
  const publications = [{ nodeId: 'a', state: 'published' }] as const;
  const { cluster, task } = build(volume('disk', { Sharing: 'none' }, { publications }));
  const first = task('one', 'disk');
  cluster.pass();
  const second = task('two', 'disk');
  cluster.pass();
  expect(cluster.err(second)).toContain('volume disk is used by one.1: it has scope single');
  expect(cluster.nodeOf(first)).not.toBe('');
  const status = { state: 'down', message: '', addr: '' } as const;
  cluster.apply([{ op: 'patch', kind: 'node', id: 'a', fields: { status } }]);
  cluster.pass();
  expect(cluster.err(second)).toContain('volume disk stays on node a, which is down, until');
});

test('it starts when its volume is there', () => {
  const { cluster, task } = build();
  const id = task('one', 'disk');
  cluster.pass();
  cluster.apply([volume('disk')]);
  cluster.pass();
  expect(cluster.nodeOf(id)).not.toBe('');
});
