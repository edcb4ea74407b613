// Data in an image's `VOLUME` is kept without a label, and a database there pins its replica.

import { describe, expect, test } from '@jest/globals';
import { taskReports } from '../../../../../domain/orchestration/sessions/reports.ts';
import { requireRehoming } from '../../../../../domain/interface/commands/home-fit.ts';
import type { Task } from '../../../../../domain/model/objects.ts';
import type { Mount } from '../../../../../domain/model/spec.ts';
import type { Observation } from '../../../../../domain/model/volume-home.ts';
import { ownClaimsOf } from '../../../../../domain/orchestration/volume-placement/claims.ts';
import { unmovableData } from '../../../../../domain/maintenance/dependents.ts';
import { volumeProblems } from '../../../../../domain/monitoring/problems/volumes.ts';
import { backupTermsOf } from '../../../../../domain/orchestration/volume-placement/backup-terms.ts';
import { hasData } from '../../../../../domain/volumes/recovery/jobs.ts';
import { type Gap, untrackedData } from '../../../../../domain/volumes/recovery/uncovered.ts';
import { hasAffinity } from '../../../../../domain/orchestration/scheduler/affinity.ts';
import { clusterDefaults } from '../../../../../domain/spec/cluster.ts';
import { dataKindOf } from '../../../../../domain/spec/data-paths.ts';
import { anonymousPathOf, anonymousVolumeName } from '../../../../../domain/spec/labels/volume.ts';
import { patchOf } from '../../../../../domain/store/changes.ts';
import { planMeasurement } from '../../../../../domain/orchestration/volume-placement/sizes.ts';
import { forever, replicas, type SpecPatch } from '../planners/world.ts';
import {
  create,
  loseForAnHour,
  mounting,
  on,
  overlapDuring,
  places,
  policy,
  setAvailability,
  startFirst,
  update,
  wanted,
  world,
} from './unlabelled-db.ts';

const pgData = '/var/lib/postgresql/data';
const nameAt = (path: string): string =>
  anonymousVolumeName({ serviceId: 'db', serviceName: 'db', slot: 1 }, path);
const discard = { Labels: { 'natswarm.volumes.anonymous': 'discard' } };
const waitsForN1 = [expect.stringMatching(/is on node n1, which is/)];
const elsewhere = [expect.stringMatching(/^n[23]$/)];

function createWith(path: string, patch?: SpecPatch, mounts: readonly Mount[] = []): void {
  world.imageVolumes = ({ serviceId }) => (serviceId === 'db' ? [path] : []);
  create(mounts, patch);
}

function gaps(): readonly Gap[] {
  const rootCa = { ...world.store.cluster()!.rootCa, keyPem: 'key' };
  world.apply([patchOf('cluster', 'c', { rootCa })]);
  return untrackedData(world.store);
}

function crash(): void {
  world.report(wanted()[0]!, 'failed');
  world.run(30_000);
}

test.each([
  [pgData, 'database'],
  ['/var/lib/mysql', 'database'],
  ['/var/lib/dockerfile-store', 'database'],
  ['/data/db', 'database'],
  ['/bitnami/postgresql', 'database'],
  ['/data', 'data'],
  ['/data/configdb', 'data'],
  ['/data/dbx', 'data'],
  ['/bitnami/redis/data', 'data'],
  ['/usr/share/elasticsearch/data', 'data'],
  ['/var/lib', undefined],
  ['/var/lib/docker', undefined],
  ['/var/lib/nginx/cache', undefined],
  ['/bitnami/wordpress', undefined],
  ['/var/www/html', undefined],
  ['/tmp', undefined],
  ['/metadata', undefined],
  ['/database', undefined],
])('%s is classified as %s', (path, kind) => expect(dataKindOf(path)).toBe(kind));

test.each(['/data', '/var/lib/my-app_1.2/x y', '/a/1.b'])('a name gives %s back', (path) => {
  const slot = { serviceId: 'abcdefghij', serviceName: 'a.1-b', slot: 12 };
  expect(anonymousPathOf(anonymousVolumeName(slot, path))).toBe(path);
});

describe.each<[string, SpecPatch]>([
  ['without a label', {}],
  ['as natswarm deploy labels it', { Labels: { 'natswarm.volumes.anonymous': 'keep' } }],
])('a database %s', (_, labels) => {
  test('stays on its node through a crash, an update, and a scale to 0', () => {
    createWith(pgData, labels);
    for (const event of [crash, () => update({ image: 'app:2' }), () => update(replicas(0))]) {
      event();
      update(replicas(1));
      expect(places()).toEqual(['n1']);
    }
  });

  test('waits for a drained node, and for one that is down', () => {
    createWith(pgData, labels);
    setAvailability('n1', 'drain');
    expect(places()).toEqual(waitsForN1);
    setAvailability('n1', 'active');
    const [task] = wanted();
    loseForAnHour('n1');
    expect(wanted()).toMatchObject([{ id: task?.id, isStranded: true }]);
  });

  test.each([policy('prefer'), discard])('that waits is let go by %j', (way) => {
    createWith(pgData, labels);
    setAvailability('n1', 'drain');
    update(way);
    expect(places()).toEqual(elsewhere);
  });

  test('whose node is gone starts empty only after a release', () => {
    createWith(pgData, labels);
    loseForAnHour('n1');
    world.send('node.remove', { id: 'n1' });
    world.run(60_000);
    expect(places()).toEqual([
      expect.stringContaining(`natswarm volume release ${nameAt(pgData)}`),
    ]);
    world.send('home.release', { id: nameAt(pgData) });
    world.run(60_000);
    expect(places()).toEqual(elsewhere);
  });

  test.each([pgData, '/data'])('at %s stops first', (path) => {
    createWith(path, { ...labels, ...startFirst });
    expect(overlapDuring(() => world.request('db', { image: 'app:2' }))).toBe(1);
  });
});

test('a database stops first while its first task still initializes', () => {
  world.startMs = ({ specVersion, serviceId }) =>
    serviceId === 'db' && specVersion === 1 ? Infinity : 0;
  createWith(pgData, startFirst);
  expect(overlapDuring(() => world.request('db', { image: 'app:2' }))).toBe(1);
});

test('a global service keeps its data, and stops first', () => {
  createWith(pgData, { Mode: { Global: {} }, ...on('n1'), ...startFirst });
  expect(wanted()[0]?.status.container?.volumes).toEqual([pgData]);
  expect(gaps()).toEqual([{ name: `${pgData} (db)`, reason: 'volume of a global service' }]);
  expect(overlapDuring(() => world.request('db', { image: 'app:2' }), 5_000)).toBe(1);
});

test('a cache returns to its data after a crash, but leaves a drained node', () => {
  createWith('/data');
  crash();
  expect(places()).toEqual(['n1']);
  setAvailability('n1', 'drain');
  expect(places()).toEqual(elsewhere);
});

test.each<[string, string, SpecPatch]>([
  ['code', '/var/www/html', {}],
  ['a database with discard', pgData, discard],
  ['a database with the policy any', pgData, policy('any')],
])('%s is not kept, has no affinity, and starts first', (_, path, patch) => {
  createWith(path, { ...patch, ...startFirst });
  expect([world.store.count('home'), hasAffinity(world.store, wanted()[0]!)]).toEqual([0, false]);
  expect(overlapDuring(() => world.request('db', { image: 'app:2' }))).toBe(2);
});

test('nodes keep nothing under the swarm’s policy any, because nothing would track it', () => {
  const spec = { ...clusterDefaults, ...policy('any') };
  world.apply([patchOf('cluster', 'c', { spec })]);
  createWith(pgData);
  expect(wanted()[0]?.status.container?.volumes).toBeUndefined();
});

test('a job keeps nothing', () => {
  createWith(pgData, { Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 2 } } });
  expect(world.tasks('db').map(({ status }) => status.container?.volumes)).toEqual([undefined]);
});

test('a volume no longer pins once other storage is mounted at its path', () => {
  createWith(pgData);
  update(mounting({ Type: 'bind', Source: '/mnt/nas', Target: `${pgData}/` }));
  setAvailability('n1', 'drain');
  expect(places()).toEqual(elsewhere);
});

test('a volume on which no container has started pins nothing', () => {
  world.startMs = ({ nodeId, serviceId }) => (serviceId === 'db' && nodeId === 'n1' ? Infinity : 0);
  createWith(pgData);
  const [{ id, status }] = wanted() as [Task];
  const err = 'starting container failed: port';
  world.apply([patchOf('task', id, { status: { ...status, state: 'failed', err } })]);
  world.run(0);
  setAvailability('n1', 'drain');
  expect(places()).toEqual(elsewhere);
});

test('the label discard ends a running cache’s affinity at once', () => {
  createWith('/data');
  update(discard);
  expect(hasAffinity(world.store, wanted()[0]!)).toBe(false);
});

test.each([
  ['/data', true],
  [pgData, false],
])('whether a backup of %s may begin a history beside that of other data is %s', (path, may) => {
  createWith(path);
  const home = world.store.get('home', nameAt(path))!;
  expect(backupTermsOf(world.store, home, wanted()[0]!, 'n1').mayBranch).toBe(may);
});

test('a volume is not moved to a node of 0.7, which would not mount it', () => {
  createWith(pgData);
  const description = { ...world.store.node('n2')!.description!, featureLevel: 29 };
  world.apply([patchOf('node', 'n2', { description })]);
  const move = () => world.send('home.move', { id: nameAt(pgData), node: 'n2' });
  expect(move).toThrow('needs an upgrade');
  update({ Labels: { 'natswarm.volumes.anonymous': 'keep' }, image: 'app:2' });
  expect(move).not.toThrow();
});

describe('a database’s image whose volume is empty', () => {
  function measure(isEmpty: boolean, more: Partial<Observation> = {}): void {
    const home = world.store.get('home', nameAt(pgData))!;
    const report = () => ({ size: 4_096, dataId: 'a', isEmpty, ...more });
    world.apply(planMeasurement(world.store, home, report, world.now));
  }

  function createClient(): void {
    createWith(pgData);
    world.run(60_000);
    measure(true);
  }

  test('leaves a drained node once that has confirmed it, and nothing is reported as left behind', () => {
    createClient();
    setAvailability('n1', 'drain');
    expect(places()).toEqual(waitsForN1);
    measure(true);
    world.run(1_000);
    expect(places()).toEqual(elsewhere);
    expect([volumeProblems(world.store), unmovableData(world.store, 'n1', new Map())]).toEqual([
      [],
      [],
    ]);
  });

  test('stays if it has written since the last report', () => {
    createClient();
    setAvailability('n1', 'drain');
    measure(false);
    world.run(60_000);
    expect(places()).toEqual(waitsForN1);
  });

  test('waits for a node that is down, because it may have written since the last report', () => {
    createClient();
    const [task] = wanted();
    loseForAnHour('n1');
    expect(wanted()).toMatchObject([{ id: task?.id, isStranded: true }]);
  });

  test('is pinned again by its next task, whatever was proven before', () => {
    createClient();
    update(replicas(0));
    measure(true);
    update(replicas(1));
    setAvailability('n1', 'drain');
    expect(places()).toEqual(waitsForN1);
  });

  test('is backed up, because it may have got files since the last report', () => {
    createClient();
    expect(hasData(world.store.get('home', nameAt(pgData))!)).toBe(true);
  });

  test('scales', () => {
    createClient();
    update(replicas(2));
    expect(wanted()).toHaveLength(2);
  });

  test.each<[boolean, Partial<Observation>, boolean]>([
    [true, {}, false],
    [false, { noFilesIn: 'all' }, false],
    [false, {}, true],
  ])('(%s, %j) beside a named database volume pins: %s', (isEmpty, more, isPinned) => {
    createWith(pgData, {}, [{ Type: 'volume', Source: 'pg', Target: '/var/lib/postgresql' }]);
    world.run(60_000);
    measure(isEmpty, more);
    expect(ownClaimsOf(world.store, wanted()[0]!)).toMatchObject([
      { name: 'pg', isPinned: true },
      { name: nameAt(pgData), isPinned },
    ]);
  });

  test('does not keep a named database volume from being restored on another node', () => {
    createWith(pgData, {}, [{ Type: 'volume', Source: 'pg', Target: '/var/lib/postgresql' }]);
    const check = () =>
      requireRehoming(world.store, world.store.get('home', 'pg')!, 'n2', world.now);
    measure(false);
    expect(check).toThrow('also needs volume');
    measure(true);
    expect(check()).toEqual([]);
    crash();
    expect(check()).toEqual([]);
  });

  test('costs no record for each measurement', () => {
    createClient();
    const { index } = world.store;
    world.now += 30_000;
    measure(true);
    expect(world.store.index).toBe(index);
  });

  test.each<[string, () => void]>([
    ['has only just started', () => [createWith(pgData), measure(true)]],
    ['has got files', () => [createClient(), measure(false)]],
    ['has a new task', () => [createClient(), update({ image: 'app:2' }), measure(true)]],
  ])('is pinned, and not scaled, if it %s', (_, prepare) => {
    prepare();
    expect(() => update(replicas(2))).toThrow(pgData);
    setAvailability('n1', 'drain');
    expect(places()).toEqual(waitsForN1);
  });
});

test('a replica whose hostname constraint selects the server’s old node is told to remove that', () => {
  createWith(pgData, { task: { Placement: { Constraints: ['node.hostname==n1'] } } });
  world.addNode('old', {}, 'n1');
  world.lose('old');
  world.apply([patchOf('node', 'n1', { borrowed: ['hostname'] })]);
  crash();
  expect(places()).toEqual([expect.stringContaining('run "docker node rm old"')]);
});

describe('a container from before the upgrade', () => {
  const name = nameAt(pgData);

  /** Returns the changes that its upgraded node's report causes. */
  function report(unnamedVolumes: readonly string[]): number {
    const [{ id, nodeId, status }] = wanted() as [Task];
    const container = { id, pid: 1, exitCode: 0, unnamedVolumes };
    const updates = [{ taskId: id, status: { ...status, at: world.now, container } }];
    const { changes } = taskReports(world.store, world.ctx(), nodeId, updates);
    world.apply(changes);
    world.run(0);
    return changes.length;
  }

  function createUpgraded(patch?: SpecPatch): Task {
    createWith('/nothing', patch);
    expect(report([pgData])).toBe(1);
    world.imageVolumes = ({ serviceId }) => (serviceId === 'db' ? [pgData] : []);
    return wanted()[0]!;
  }

  const measureAsMissing = (): void =>
    world.apply(
      planMeasurement(
        world.store,
        world.store.get('home', name)!,
        () => ({ size: 'missing' }),
        world.now,
      ),
    );

  test('is pinned, although its node has no volume of that name yet', () => {
    createUpgraded();
    measureAsMissing();
    setAvailability('n1', 'drain');
    measureAsMissing();
    world.run(0);
    expect(places()).toEqual(waitsForN1);
    setAvailability('n1', 'active');
    expect(wanted()).toMatchObject([{ nodeId: 'n1', status: { state: 'running' } }]);
  });

  test('stops first', () => {
    createUpgraded(startFirst);
    expect(overlapDuring(() => world.request('db', { image: 'app:2' }))).toBe(1);
  });

  test('stays in the history until a successor has run', () => {
    const spec = { ...clusterDefaults, Orchestration: { TaskHistoryRetentionLimit: 0 } };
    world.apply([patchOf('cluster', 'c', { spec })]);
    const { id } = createUpgraded();
    world.fate = (task) => (task.id === id ? forever : { fails: 'preparing' });
    update({ image: 'app:2' });
    expect(world.store.task(id)).toBeDefined();
    world.fate = () => forever;
    world.run(300_000);
    expect(world.store.task(id)).toBeUndefined();
  });

  test('is neither moved nor counted as backed up until it is replaced', () => {
    createUpgraded();
    const advice = 'run "docker service update --force db"';
    expect(() => world.send('home.move', { id: name, node: 'n2' })).toThrow(advice);
    expect(() => world.send('home.backup', { id: name, secret: 'restic' })).toThrow(advice);
    const reason = expect.stringContaining(advice);
    expect(unmovableData(world.store, 'n1', new Map())).toEqual([{ name, reason }]);
    expect(gaps()).toMatchObject([{ name: `${pgData} (db)`, remedy: advice }]);
    update({ image: 'app:2' });
    expect(gaps()).toEqual([]);
  });

  test('is reported once, and only its data paths are recorded, up to the limit', () => {
    createWith('/nothing');
    const many = Array.from({ length: 30 }, (_, i) => `/data/${i}`);
    expect([report(['/etc', ...many]), report([pgData])]).toEqual([1, 0]);
    const recorded = [...world.store.list('home')].map(({ id }) => id);
    expect(recorded).toEqual(many.slice(0, 16).map(nameAt));
  });
});
