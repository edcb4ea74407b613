// Changes that others make to a stack while a release fetches its images.

import { beforeEach, describe, expect, test } from '@jest/globals';
import type { ContainerSpec } from '../../../../domain/model/spec.ts';
import { fetchingOf } from '../../../../domain/releases/history.ts';
import { range } from '../../../support/tier.ts';
import { replicas } from '../orchestration/planners/world.ts';
import { usualRegistry } from './fetches.ts';
import { file, service, Shop, withFiles } from './world.ts';

const files = { secrets: [file('key', 'old')], configs: [file('page', 'old')] };
const stack = (version: number): readonly object[] => [
  service('web', `web:${version}`, { Env: [`VERSION=${version}`, 'LOG=info', 'OLD=1'] }),
  service('db', 'db:1', withFiles),
];

let shop: Shop;
beforeEach(() => {
  shop = new Shop();
  shop.deploy(stack(1), files);
  shop.deploy(stack(2), files);
});

const containerOf = (name: string): ContainerSpec =>
  shop.service(name).spec.TaskTemplate.ContainerSpec;

function edit(name: string, fields: Partial<ContainerSpec>): void {
  const ContainerSpec = { ...containerOf(name), ...fields };
  shop.world.request(shop.service(name).id, { task: { ContainerSpec } });
}

function duringFetch(begin: () => string, change: () => void): void {
  shop.registry = (image) => ({ state: image === 'web:1' ? 'fetching' : 'here' });
  const id = begin();
  change();
  shop.step(10_000);
  expect(fetchingOf(shop.store, 'shop')?.id).toBe(id);
  shop.registry = usualRegistry;
  expect(shop.finish(id).outcome).toBe('succeeded');
}

describe.each<[string, () => string]>([
  ['a deploy', () => shop.submit(stack(1), { ...files, prune: true })],
  ['a rollback', () => shop.world.send('release.rollback', { id: 'shop' }).id],
])('%s', (_, begin) => {
  test('keeps a new scale, and its spread over nodes that were not asked to fetch', () => {
    for (const n of range(3, 9)) shop.world.addNode(`n${n}`);
    const { id } = shop.service('web');
    duringFetch(begin, () => shop.world.request(id, replicas(8)));
    const running = shop.world.tasks(id).filter(({ status }) => status.state === 'running');
    expect(new Set(running.map(({ nodeId }) => nodeId)).size).toBe(8);
  });

  test('keeps single variables and labels, except those that it changes itself', () => {
    const Env = ['VERSION=9', 'LOG=debug', 'NEW=1'];
    duringFetch(begin, () => edit('web', { Image: 'web:9', Env, Labels: { Env: 'a' } }));
    expect(containerOf('web')).toMatchObject({
      Image: 'web:1',
      Env: ['VERSION=1', 'LOG=debug', 'NEW=1'],
      Labels: { Env: 'a' },
    });
  });

  test('keeps the update of another service, which can still be rolled back', () => {
    duringFetch(begin, () => edit('db', { Image: 'db:2' }));
    expect(shop.running()).toEqual(['db:2 old old', 'web:1']);
    expect(shop.service('db').previousSpec?.TaskTemplate.ContainerSpec.Image).toBe('db:1');
  });

  test('keeps a rotated secret and config', () => {
    duringFetch(begin, () => {
      shop.world.send('secret.renew', { spec: file('key', 'new') });
      shop.world.send('config.renew', { spec: file('page', 'new') });
    });
    expect(shop.running()).toEqual(['db:1 new new', 'web:1']);
    const newest = [...shop.store.list('secret'), ...shop.store.list('config')].filter(
      ({ replacedBy }) => !replacedBy,
    );
    expect(newest.map(({ spec }) => atob(spec.Data))).toEqual(['new', 'new']);
  });

  test('neither recreates a removed service nor removes a new one', () => {
    duringFetch(begin, () => {
      const { id, spec } = shop.service('db');
      shop.world.send('service.remove', { id });
      shop.world.send('service.create', service('new', 'new:1', {}, { Labels: spec.Labels }));
    });
    expect(shop.running()).toEqual(['new:1', 'web:1']);
  });

  test('recreates a removed service that it changes', () => {
    duringFetch(begin, () => shop.world.send('service.remove', { id: shop.service('web').id }));
    expect(shop.running()).toEqual(['db:1 old old', 'web:1']);
  });
});

describe('a service that the release lists unchanged, and that is removed during the fetch', () => {
  const asJob = { Mode: { ReplicatedJob: {} }, UpdateConfig: undefined, RollbackConfig: undefined };
  const job = (Labels = {}) => service('job', 'job:1', {}, { ...asJob, Labels });
  const scheduled = job({ 'natswarm.schedule': 'never' });
  const after = (name: string) => ({ 'natswarm.start-after': name });
  const before = { 'natswarm.update.before': 'job' };

  /** Removes these services while `web`, which has these labels, goes from version 2 to 1. */
  function removeAll(others: readonly { spec: { Name: string } }[], Labels: object, how: string) {
    const content = (version: number) => [
      service('web', `web:${version}`, {}, { Labels }),
      ...others,
    ];
    for (const version of [1, 2]) shop.deploy(content(version), { prune: true });
    const names = others.map(({ spec }) => spec.Name);
    const present = () => names.flatMap((name) => shop.store.serviceByName(name) ?? []);
    duringFetch(
      () =>
        how === 'deploy'
          ? shop.submit(content(1))
          : shop.world.send('release.rollback', { id: 'shop' }).id,
      () => {
        for (const { id } of present()) shop.world.send('service.remove', { id });
      },
    );
    expect(shop.running()).toContain('web:1');
    return present();
  }

  test.each([
    ['a job', job(), {}],
    ['a job before an update', job(), before],
    ['a scheduled job before an update', scheduled, before],
    ['a job after which a changed service starts', job(), after('job')],
  ])('is recreated and run by a deploy: %s', (_, removed, Labels) => {
    const tasks = removeAll([removed], Labels, 'deploy').flatMap(({ id }) => shop.world.tasks(id));
    expect(new Set(tasks.map(({ status }) => status.state))).toEqual(new Set(['complete']));
  });

  test('is recreated by a rollback if it is a job', () => {
    expect(removeAll([job()], before, 'rollback')).toHaveLength(1);
  });

  test.each(['deploy', 'rollback'])('is recreated by a %s if a changed service needs it', (how) => {
    const api = service('api', 'api:1', {}, { Labels: after('cache') });
    removeAll([api, service('cache', 'cache:1')], after('api'), how);
    expect(shop.running()).toEqual(['api:1', 'cache:1', 'web:1']);
  });

  test.each([
    ['a scheduled job', scheduled],
    ['a job template', job({ 'natswarm.job.parameters': '' })],
  ])('stays removed if the deploy would not run it: %s', (_, removed) => {
    expect(removeAll([removed], {}, 'deploy')).toEqual([]);
  });
});

test('an image that survives does not get the credentials of the release', () => {
  const db = { ...service('db', 'db:1', { User: 'db' }), registryAuth: 'for-the-hub' };
  duringFetch(
    () => shop.submit([service('web', 'web:1'), db]),
    () => edit('db', { Image: 'other.example/db:2' }),
  );
  expect(containerOf('db')).toMatchObject({ Image: 'other.example/db:2', User: 'db' });
  expect(containerOf('db').PullOptions).toBeUndefined();
});

test.each([
  ['release', { rollbackOnFailure: true }, 'pause'],
  ['update', {}, 'rollback'],
])('the automatic rollback of an earlier %s undoes no part of a deploy', (_, flags, action) => {
  const UpdateConfig = { FailureAction: action, Monitor: 10e9 };
  const next = (web: string, db: string): readonly object[] => [
    service('web', web),
    service('db', db, { ...withFiles, Env: ['NEW=1'] }, { UpdateConfig }),
    service('new', 'new:1'),
  ];
  const renewed = { secrets: [file('key', 'new')], configs: [file('page', 'new')] };
  shop.submit(next('web:2', 'crashing:2'), { ...renewed, ...flags });
  shop.step();
  duringFetch(
    () => shop.submit(next('web:1', 'db:3'), { ...renewed, replace: true, timeoutMs: 600_000 }),
    () => {
      for (const _second of range(0, 60)) shop.step();
      expect(containerOf('db').Image).toBe('db:1');
    },
  );
  expect(shop.running()).toEqual(['db:3 new new', 'new:1', 'web:1']);
  expect(containerOf('db').Env).toEqual(['NEW=1']);
});
