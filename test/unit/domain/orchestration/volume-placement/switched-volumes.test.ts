// An update names the tracked volumes whose data the service leaves behind.

import { expect, test } from '@jest/globals';
import type { Mount } from '../../../../../domain/model/spec.ts';
import { stackLabel } from '../../../../../domain/spec/labels/stack.ts';
import { anonymousVolumeName } from '../../../../../domain/spec/labels/volume.ts';
import { planMeasurement } from '../../../../../domain/orchestration/volume-placement/sizes.ts';
import { replicas, specOf } from '../planners/world.ts';
import { bind, create, mounting, update, volume, world } from './unlabelled-db.ts';

const [parent, pgData] = ['/var/lib/postgresql', '/var/lib/postgresql/data'];
const kept = anonymousVolumeName({ serviceId: 'db', serviceName: 'db', slot: 1 }, pgData);
const named = (Source: string, Target = '/data'): Mount => ({ Type: 'volume', Source, Target });

function warnings(mounts: readonly Mount[], more = {}): readonly string[] {
  const { id, meta, spec: before } = world.service('db');
  const spec = { ...before, TaskTemplate: { ...before.TaskTemplate, ...mounting(...mounts).task } };
  return world.send('service.update', { id, version: meta.version, spec, ...more }).warnings ?? [];
}

function createPostgres(): void {
  world.imageVolumes = ({ serviceId }) => (serviceId === 'db' ? [pgData] : []);
  create([named('pg', parent)]);
}

test.each<[string, Mount]>([
  ['pg', named('pg', pgData)],
  ['new', named('new', `${pgData}/`)],
  ['/srv/pg', { ...bind('/srv/pg'), Target: pgData }],
  ['a tmpfs', { Type: 'tmpfs', Target: pgData }],
])('a mount of %s over a kept anonymous volume names that volume, once', (to, mount) => {
  createPostgres();
  expect(warnings([mount])).toEqual([
    expect.stringContaining(`db starts without ${kept} on node n1, and mounts ${to} at ${pgData}`),
  ]);
  expect(warnings([mount])).toEqual([]);
});

test('a release and its dry run name the kept anonymous volume, once', () => {
  world.imageVolumes = () => [pgData];
  const send = (command: string, Target: string): readonly string[] => {
    const Labels = { [stackLabel]: 'shop' };
    const spec = specOf('shop_db', { Labels, ...mounting(named('pg', Target)) });
    const request = { id: 'shop', services: [{ spec }], replace: true, ignoreImages: true };
    return world.send(command, request, { newId: world.newId }).warnings ?? [];
  };
  send('release.submit', parent);
  world.run(30_000);
  for (const command of ['release.check', 'release.submit'])
    expect(send(command, pgData)).toEqual([
      expect.stringMatching(/^Warning: shop_db starts without shop_db\.1-var-lib-postgresql-data/),
    ]);
});

test('a mount over a kept anonymous volume that has stayed empty gets no warning', () => {
  createPostgres();
  world.run(60_000);
  const report = () => ({ size: 4_096, dataId: 'a', isEmpty: true });
  world.apply(planMeasurement(world.store, world.store.get('home', kept)!, report, world.now));
  expect(warnings([named('pg', pgData)])).toEqual([]);
});

test('an update that leaves the kept anonymous volume mounted gets no warning', () => {
  createPostgres();
  expect(warnings([named('pg', parent), named('logs', '/logs')])).toEqual([]);
});

test.each([named('new'), bind('/srv/db')])('a switch to $Source names the old volume', (mount) => {
  create([volume]);
  expect(warnings([mount])).toEqual([
    expect.stringContaining(
      `db starts without data on node n1, and mounts ${mount.Source} at /data`,
    ),
  ]);
});

test('a switch of per-slot volumes names each of them', () => {
  create([named('old-{{.Task.Slot}}')], replicas(2));
  expect(warnings([named('new-{{.Task.Slot}}')])).toEqual(
    [1, 2].map((slot) => expect.stringMatching(`without old-${slot} .* mounts new-${slot} `)),
  );
});

test.each<[string, Mount, readonly Mount[], object]>([
  ['the same volume', volume, [volume], {}],
  ['the same volume at another path', volume, [named('data', '/old'), named('new')], {}],
  ['a volume that was only read', { ...volume, ReadOnly: true }, [named('new')], {}],
  ['a release, whose client warns', volume, [named('new')], { byRelease: true }],
  ['the spec that a rollback ignores', volume, [named('new')], { rollback: 'previous' }],
])('%s gets no warning', (_, before, after, more) => {
  create([before]);
  update({ Labels: { version: '2' } });
  expect(warnings(after, more)).toEqual([]);
});

test('a return to a volume with a home gets no warning', () => {
  create([volume]);
  update(mounting(named('new')));
  expect(warnings([volume])).toEqual([]);
});
