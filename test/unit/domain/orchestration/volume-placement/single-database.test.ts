// A database that has only ever had one replica gets no second one.

import { describe, expect, test } from '@jest/globals';
import { reasonText } from '../../../../../domain/model/reason.ts';
import type { Mount } from '../../../../../domain/model/spec.ts';
import { planScale } from '../../../../../domain/orchestration/planners/autoscale.ts';
import { serviceReasons } from '../../../../../domain/orchestration/planners/reasons.ts';
import { scaledTo } from '../../../../../domain/orchestration/planners/sleep.ts';
import { replicas, type SpecPatch } from '../planners/world.ts';
import { create, mounting, policy, update, wanted, world } from './unlabelled-db.ts';

const Target = '/var/lib/postgresql/data';
const named: Mount = { Type: 'volume', Source: 'pg', Target };
const perSlot: Mount = { ...named, Source: 'pg-{{.Task.Slot}}' };
const nfs = { DriverConfig: { Name: 'local', Options: { type: 'nfs' } } };
const refusal = `cannot scale db: a second replica would start with an empty ${Target}`;

function createDatabase(mounts: readonly Mount[], patch?: SpecPatch, imagePath = Target): void {
  world.imageVolumes = ({ serviceId }) => (serviceId === 'db' ? [imagePath] : []);
  create(mounts, patch);
}

function expectToScale(patch: SpecPatch = {}): void {
  update({ ...patch, ...replicas(2) });
  expect(wanted().map(({ status }) => status.state)).toEqual(['running', 'running']);
}

describe.each<[string, readonly Mount[], SpecPatch]>([
  ['its image’s volume', [], {}],
  ['a named volume', [named], {}],
  ['a pinned volume', [named], policy('pinned')],
  ['a bind mount', [{ Type: 'bind', Source: '/srv/pg', Target }], {}],
  ['NFS', [{ ...named, VolumeOptions: nfs }], {}],
])('a database on %s', (_, mounts, labels) => {
  test('is not scaled to 2, not even from 0', () => {
    createDatabase(mounts, labels);
    expect(() => update(replicas(2))).toThrow(refusal);
    update(replicas(0));
    update({ image: 'app:2' });
    expect(() => update(replicas(2))).toThrow(refusal);
    update(replicas(1));
  });

  test('scales with the policy prefer', () => {
    createDatabase(mounts, labels);
    expectToScale(policy('prefer'));
  });

  test('scales up again if it has had several replicas', () => {
    createDatabase(mounts, { ...labels, ...replicas(2) });
    update(replicas(1));
    update({ image: 'app:2' });
    update({ image: 'app:3' });
    expectToScale();
  });

  test('scales up again after the autoscaler has shrunk it', () => {
    createDatabase(mounts, { ...labels, ...replicas(2) });
    world.apply([scaledTo(world.service('db'), 1, world.now)]);
    world.run(30_000);
    expectToScale();
  });

  test('may begin with several replicas from 0', () => {
    createDatabase(mounts, { ...labels, ...replicas(0) });
    expectToScale();
  });
});

test.each<[string, readonly Mount[], SpecPatch, string]>([
  ['members', [perSlot], { Labels: { 'natswarm.quorum': 'pg' } }, Target],
  ['per-slot volumes', [perSlot], {}, Target],
  ['per-slot volumes inside the image’s', [perSlot], {}, '/var/lib/postgresql'],
  ['uploads', [{ ...named, Target: '/app/uploads' }], {}, '/tmp'],
  ['a cache', [], {}, '/data'],
  ['read-only data', [{ ...named, ReadOnly: true }], {}, Target],
  ['a socket', [{ Type: 'bind', Source: '/run/mysqld', Target }], {}, Target],
  ['discarded volumes', [], { Labels: { 'natswarm.volumes.anonymous': 'discard' } }, Target],
])('a service with %s scales', (_, mounts, patch, imagePath) => {
  createDatabase(mounts, patch, imagePath);
  expectToScale();
});

test('one update may give each replica its own volume, and scale', () => {
  createDatabase([named]);
  expectToScale(mounting(perSlot));
});

test('a new service of the same name does not begin with two replicas on the old one’s volume', () => {
  createDatabase([named]);
  const { spec } = world.service('db');
  world.send('service.remove', { id: 'db' });
  world.run(30_000);
  const again = { spec: { ...spec, ...replicas(2) } };
  expect(() => world.send('service.create', again)).toThrow(refusal);
});

test('the autoscaler keeps one replica, and says why', () => {
  const Labels = { 'natswarm.scale.min': '2', 'natswarm.scale.max': '4' };
  createDatabase([named], { Labels: { ...Labels, 'natswarm.scale.target': '10' } });
  expect(planScale(world.store, 'db', [], world.now)).toEqual([]);
  expect(serviceReasons(world.store, 'db', world.now).map(reasonText)).toEqual([
    expect.stringContaining(
      `cannot autoscale: a second replica would start with an empty ${Target}`,
    ),
  ]);
  update({ Labels: { ...world.service('db').spec.Labels, ...policy('prefer').Labels } });
  expect(planScale(world.store, 'db', [], world.now)).toHaveLength(1);
});
