// Bind mounts on local disks: which ones pin their replica, and how a user moves them.

import { describe, expect, test } from '@jest/globals';
import { eventOf } from '../../../../../api/events/event.ts';
import { nodeOutdated } from '../../../../../domain/orchestration/sessions/outdated-node.ts';
import { limits } from '../../../../../domain/common/limits.ts';
import { pinnedPathsOn, tenantsOf } from '../../../../../domain/maintenance/dependents.ts';
import type { NodeDescription } from '../../../../../domain/model/objects.ts';
import { sidecarLabel } from '../../../../../domain/spec/labels/compose.ts';
import { planHostPaths } from '../../../../../domain/volumes/discovery/host-paths.ts';
import { range } from '../../../../support/tier.ts';
import { replicas, type SpecPatch } from '../planners/world.ts';
import {
  world,
  volume,
  bind,
  mounting,
  create,
  update,
  setAvailability,
  adopt,
  loseForAnHour,
  wanted,
  places,
} from './unlabelled-db.ts';

describe('a bind mount', () => {
  test('begins no tracking, and causes no event', () => {
    const actions: unknown[] = [];
    world.onApplied = (applied) =>
      actions.push(
        ...applied.flatMap((one) => (one.id === 'db' ? (eventOf(one, 0)?.action ?? []) : [])),
      );
    create([bind('/srv/pg')]);
    expect([pinnedPathsOn(world.store, 'n1'), world.store.count('home'), actions]).toEqual([
      ['/srv/pg'],
      0,
      ['create'],
    ]);
  });

  test.each<[string, string, SpecPatch]>([
    ['network storage', '/mnt/nas', {}],
    ['a socket', '/var/run/docker.sock', {}],
    ['a system directory', '/var/log/app', {}],
    ['the root directory', '/', {}],
    ['a path for each node', '/srv/{{.Node.Hostname}}', {}],
    ['an excluded path', '/srv/pg/', { Labels: { 'natswarm.directories': '/srv/pg=none' } }],
    ['a path that several replicas mount', '/srv/cache', replicas(2)],
  ])('from %s pins nothing', (_, source, patch) => {
    create([bind(source)], patch);
    setAvailability('n1', 'drain');
    expect(places()[0]).toMatch(/^n[23]$/);
  });

  test('pins nothing while its node cannot report on it, but keeps an earlier report', () => {
    world.storageOf = () => 'unknown';
    create([bind('/srv/pg')]);
    expect(pinnedPathsOn(world.store, 'n1')).toEqual([]);
    for (const [storage, paths] of [
      ['local', ['/srv/pg']],
      ['unknown', ['/srv/pg']],
      ['other', []],
    ] as const) {
      world.storageOf = () => storage;
      world.run(0);
      expect(pinnedPathsOn(world.store, 'n1')).toEqual(paths);
    }
  });

  test.each([
    ['local', ['/srv/pg']],
    ['other', []],
  ] as const)(
    'on an outdated node stays there in an update, until it reports %s',
    (storage, paths) => {
      world.storageOf = () => 'unknown';
      create([bind('/srv/pg')]);
      const description = world.store.node('n1')?.description as NodeDescription;
      world.apply(nodeOutdated(world.store, 'n1', description, world.now));
      world.request('db', { image: 'app:2' });
      world.run(1_000);
      world.back('n1');
      world.run(30_000);
      expect(wanted()).toMatchObject([
        { nodeId: 'n1', spec: { ContainerSpec: { Image: 'app:2' } } },
      ]);
      world.storageOf = () => storage;
      world.run(0);
      expect(pinnedPathsOn(world.store, 'n1')).toEqual(paths);
    },
  );

  test.each<[string, string, SpecPatch]>([
    ['a path for each slot', '/srv/db-{{.Task.Slot}}', {}],
    ['the members of a database', '/srv/db', { Labels: { 'natswarm.quorum': 'db' } }],
  ])('pins each of several replicas for %s', (_, source, patch) => {
    create([bind(source)], { ...replicas(2), ...patch });
    setAvailability('n2', 'drain');
    expect(places()).toEqual(['n1', expect.stringMatching(/node n2, which is drained/)]);
  });

  test('lets a waiting replica go once it is excluded', () => {
    create([bind('/srv/pg')]);
    setAvailability('n1', 'drain');
    expect(places()[0]).toContain('natswarm.directories=/srv/pg=none');
    update({ Labels: { 'natswarm.directories': '/srv/pg=none' } });
    expect(places()).toEqual(['n2']);
  });

  test('of a sidecar keeps its owner on the node too', () => {
    world.create('vpn');
    const ContainerSpec = {
      Image: 'app:1',
      Mounts: [bind('/srv/pg')],
      Labels: { [sidecarLabel]: 'vpn' },
    };
    create([], { task: { ContainerSpec } });
    world.request('vpn', { image: 'app:2' });
    world.run(30_000);
    expect([places(), wanted()[0]?.status.state]).toEqual([['n1'], 'running']);
  });

  test('keeps the replica if an update mounts a subdirectory', () => {
    create([bind('/srv/pg')]);
    update(mounting(bind('/srv/pg/data')));
    expect(places()).toEqual(['n1']);
  });

  test('brings the replica back if a rollback mounts it again', () => {
    create([bind('/srv/pg')]);
    update(mounting(bind('/srv/typo')));
    expect(places()).toEqual(['n2']);
    world.request('db', {}, 'previous');
    world.run(30_000);
    expect(places()).toEqual(['n1']);
  });

  test('keeps the volumes of its replica from moving, until it is excluded', () => {
    create([volume, { ...bind('/srv/pg'), Target: '/pg' }]);
    const move = () => world.send('home.move', { id: 'data', node: 'n2' });
    expect(move).toThrow(/db also writes to \/srv\/pg on node n1.*\/srv\/pg=none/);
    update({ Labels: { 'natswarm.directories': '/srv/pg=none' } });
    expect(move().id).toBeDefined();
  });

  test.each<[string, () => void, () => void]>([
    ['scaled to 0', () => update(replicas(0)), () => update(replicas(1))],
    ['on a lost node', () => loseForAnHour('n1'), () => world.back('n1')],
    [
      'on a drained node',
      () => setAvailability('n1', 'drain'),
      () => setAvailability('n1', 'active'),
    ],
  ])(
    'can be adopted on another node while its replica is %s, and stays untracked',
    (_, stop, resume) => {
      create([bind('/srv/pg')]);
      expect(() => adopt('/srv/pg', 'n3')).toThrow(/db\.1.* is writing to \/srv\/pg on node n1/);
      stop();
      adopt('/srv/pg', 'n3');
      resume();
      world.run(60_000);
      expect([places(), pinnedPathsOn(world.store, 'n3'), world.store.count('home')]).toEqual([
        ['n3'],
        ['/srv/pg'],
        0,
      ]);
    },
  );

  test('can be adopted after its service is removed, for the next deploy', () => {
    create([bind('/srv/pg')]);
    world.send('service.remove', { id: 'db' });
    world.run(1_000);
    adopt('/srv/pg', 'n3');
    create([bind('/srv/pg')]);
    expect([places(), world.store.count('home')]).toEqual([['n3'], 0]);
  });

  test('stays adopted although the task on the lost node has yet to be replaced', () => {
    create([bind('/srv/pg')]);
    loseForAnHour('n1');
    adopt('/srv/pg', 'n3');
    expect(planHostPaths(world.store, [world.service('db')], world.storageOf)).toEqual([]);
  });

  test('of members is adopted only for the one that is stopped', () => {
    create([bind('/srv/db')], { ...replicas(2), Labels: { 'natswarm.quorum': 'db' } });
    for (const id of ['n1', 'n2']) setAvailability(id, 'drain');
    expect(() => adopt('/srv/db', 'n3')).toThrow(/different files .* n1 and n2/);
    setAvailability('n1', 'active');
    expect(() => adopt('/srv/db', 'n1')).toThrow(/has the files of db\.1/);
    adopt('/srv/db', 'n3');
    world.run(1_000);
    expect(places()).toEqual(['n1', 'n3']);
  });

  test('lets the volumes of its replica follow once it is adopted', () => {
    create([volume, { ...bind('/srv/pg'), Target: '/pg' }]);
    update(replicas(0));
    adopt('/srv/pg', 'n2');
    expect(world.send('home.move', { id: 'data', node: 'n2' }).id).toBeDefined();
  });

  test('can be abandoned on a paused node, until that is active again', () => {
    create([bind('/srv/pg')]);
    const kind = () =>
      tenantsOf(world.store, 'n1').find(({ service }) => service.id === 'db')?.kind;
    expect(() => world.send('node.abandon', { id: 'n1' })).toThrow(/pause it first/);
    setAvailability('n1', 'pause');
    world.send('node.abandon', { id: 'n1' });
    world.run(1_000);
    expect(kind()).toBe('stateless');
    setAvailability('n1', 'active');
    expect(kind()).toBe('pinned');
  });

  test('that is tracked leaves no record, which a move of the directory would outdate', () => {
    create([bind('/srv/pg')]);
    update({ Labels: { 'natswarm.directories': '/srv/pg' } });
    expect(world.store.count('hostPaths')).toBe(0);
  });

  test('is forgotten once its service and its node are both removed', () => {
    create([bind('/srv/pg')]);
    world.send('service.remove', { id: 'db' });
    loseForAnHour('n1');
    expect(world.store.count('hostPaths')).toBe(1);
    world.send('node.remove', { id: 'n1' });
    world.run(0);
    expect(world.store.count('hostPaths')).toBe(0);
  });

  test('is recorded for a bounded number of removed services, the latest ones', () => {
    const paths = [{ slot: 1, path: '/srv/pg', nodeId: 'n1', hostname: 'n1' }];
    for (const n of range(0, limits.removedHostPathsMax + 1)) {
      world.now += 1;
      world.apply([{ op: 'put', kind: 'hostPaths', object: { id: `s${n}`, paths } }]);
    }
    world.run(0);
    expect([world.store.count('hostPaths'), world.store.get('hostPaths', 's0')]).toEqual([
      limits.removedHostPathsMax,
      undefined,
    ]);
  });

  test('is recorded for a bounded number of paths, of which the present one stays', () => {
    create([bind('/srv/0')]);
    for (const n of range(1, limits.hostPathsMax + 2)) update(mounting(bind(`/srv/${n}`)));
    const paths = world.store.get('hostPaths', 'db')?.paths.map(({ path }) => path) ?? [];
    expect([paths.length, paths.at(-1)]).toEqual([
      limits.hostPathsMax,
      `/srv/${limits.hostPathsMax + 1}`,
    ]);
  });
});
