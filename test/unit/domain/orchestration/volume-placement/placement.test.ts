import { beforeEach, describe, expect, test } from '@jest/globals';
import { schedules } from '../../../../../actors/manager/leader/reconcile/schedules.ts';
import {
  decodeCheckpoint,
  encodeCheckpoint,
} from '../../../../../actors/manager/replica/checkpoint.ts';
import { changeEvent } from '../../../../../api/clients/change-event.ts';
import { Fault } from '../../../../../domain/common/errors.ts';
import { limits } from '../../../../../domain/common/limits.ts';
import type { Task } from '../../../../../domain/model/objects.ts';
import { Balance } from '../../../../../domain/orchestration/scheduler/balance.ts';
import { clusterDefaults } from '../../../../../domain/spec/cluster.ts';
import { isWanted } from '../../../../../domain/common/task-state.ts';
import { putHome } from '../../../../../domain/orchestration/volume-placement/copies.ts';
import { planMeasurement } from '../../../../../domain/orchestration/volume-placement/sizes.ts';
import { volumeWarnings } from '../../../../../domain/volumes/discovery/warnings.ts';
import { range } from '../../../../support/tier.ts';
import { clusterOf, replicas, type SpecPatch, specOf, type World } from '../planners/world.ts';
import { problems } from '../../../../../domain/monitoring/problems/problems.ts';

let world: World;
beforeEach(() => {
  world = clusterOf(3);
});

const pinned = { 'natswarm.volumes': 'pinned' };
const prefer = { 'natswarm.volumes': 'prefer' };
const on = (node: string) => ({ task: { Placement: { Constraints: [`node.id==${node}`] } } });

function create(
  name: string,
  Labels: Record<string, string>,
  volumes: readonly string[],
  { task, ...patch }: SpecPatch = {},
): void {
  const Mounts = volumes.map((Source, i) => ({ Type: 'volume', Source, Target: `/${i}` }) as const);
  const spec = specOf(name, {
    Labels,
    ...patch,
    task: { ContainerSpec: { Image: 'app:1', Mounts }, ...task },
  });
  world.send('service.create', { spec }, { newId: () => name });
  world.run(1_000);
}

const wanted = (name: string): Task[] =>
  world
    .tasks(name)
    .filter(({ desired }) => isWanted(desired))
    .sort((a, b) => a.slot - b.slot);
/** The node of each slot, or why it waits. */
const places = (name = 'db'): string[] =>
  wanted(name).map(({ nodeId, status }) => status.err ?? nodeId);
const kinds = (): string[] => problems({ view: world.store }, world.now).map(({ kind }) => kind);
const store = (node: string, name = 'data', isShared = false): unknown =>
  world.disks.set(node, new Map([[name, isShared]]));

describe.each([
  ['pinned', pinned],
  ['prefer', prefer],
  ['no label', {}],
])('%s', (_, labels) => {
  beforeEach(() => {
    create('db', labels, ['data']);
    create('filler', {}, [], { ...replicas(4), ...on('n1') });
  });

  test.each<[string, () => unknown]>([
    ['an update', () => world.request('db', { image: 'app:2' })],
    ['a crash', () => world.report(wanted('db')[0]!, 'failed')],
    [
      'a rebalance',
      () =>
        expect([...new Balance(world.store, world.now).movesOf(world.service('db'))]).toEqual([]),
    ],
    [
      'a new service',
      () => [
        world.send('service.remove', { id: 'db' }),
        world.run(1_000),
        create('db', labels, ['data']),
      ],
    ],
    [
      'a crash on a flapping node',
      () => [
        range(0, 4).map(() => [world.lose('n1'), world.run(14_000), world.back('n1')]),
        world.report(wanted('db')[0]!, 'failed'),
      ],
    ],
  ])('stays through %s', (_name, event) => {
    event();
    world.run(10_000);
    expect(places()).toEqual(['n1']);
  });

  test('a successor waits for the old task, however long that takes to stop', () => {
    world.stopMs = () => 600_000;
    world.request('db', { image: 'app:2' });
    world.run(590_000);
    expect(places()).toEqual(['']);
  });
});

test('a pinned task stays on a lost node for days, and says so', () => {
  create('db', pinned, ['data']);
  const [{ id }] = wanted('db') as [Task];
  world.lose('n1');
  world.run(3 * 86_400_000);
  expect(places()[0]).toMatch(/data is on node n1, which is down.*restore.*release/);
  expect(kinds()).toContain('volume-unavailable');
  world.back('n1');
  world.run(0);
  expect([places(), wanted('db')[0]?.id]).toEqual([['n1'], id]);
});

test('after a release, a pinned task starts empty and avoids the old copy', () => {
  create('db', pinned, ['data'], { task: { RestartPolicy: { Condition: 'none' } } });
  expect(() => world.send('home.release', { id: 'data' })).toThrow(Fault);
  world.lose('n1');
  expect(() => world.send('home.prune', { id: 'data' })).toThrow(Fault);
  world.send('home.release', { id: 'data' });
  world.back('n1');
  world.run(1_000);
  expect(places()).toEqual(['n2']);
});

test('prefer moves after 15 s, reports the data, and can return to it', () => {
  create('db', prefer, ['data']);
  const events: unknown[] = [];
  world.onApplied = (applied) => events.push(...applied.map((one) => changeEvent(one)?.action));
  world.lose('n1');
  world.run(14_900);
  expect(wanted('db')[0]?.nodeId).toBe('n1');
  world.run(200);
  world.back('n1');
  expect([places(), kinds(), events]).toEqual([
    ['n2'],
    ['volume-left-behind'],
    expect.arrayContaining(['abandoned']),
  ]);
  world.send('home.adopt', { id: 'data', node: 'n1' });
  world.run(1_000);
  expect([places(), kinds()]).toEqual([['n1'], []]);
});

test.each<[string, Record<string, string>, string, SpecPatch]>([
  ['any', { 'natswarm.volumes': 'any' }, 'data', {}],
  ['a global service', pinned, 'data', { Mode: { Global: {} } }],
  ['a name for each task', pinned, 'data-{{.Task.ID}}', {}],
  ['a very large service', {}, 'data', replicas(limits.volumeUsersMax + 1)],
])('%s is not tracked', (_, labels, name, patch) => {
  create('db', labels, [name], patch);
  expect([world.store.count('home'), places()[0]]).toEqual([0, 'n1']);
});

test('an existing NFS volume fails over at once', () => {
  world.grace('0s');
  for (const node of ['n1', 'n3']) store(node, 'data', true);
  create('db', pinned, ['data']);
  world.lose('n1');
  world.run(0);
  expect(places()).toEqual(['n3']);
});

test('the swarm’s label changes the default', () => {
  world.apply([
    {
      op: 'patch',
      kind: 'cluster',
      id: 'c',
      fields: { spec: { ...clusterDefaults, Labels: pinned } },
    },
  ]);
  create('db', {}, ['data']);
  world.node('n1', { spec: { Availability: 'drain' } });
  world.run(60_000);
  expect(places()[0]).toContain('drained');
});

test('each replica finds its templated volume after scaling', () => {
  create('db', pinned, ['data-{{.Task.Slot}}'], replicas(3));
  const before = places();
  for (const count of [1, 0, 3]) {
    world.request('db', replicas(count));
    world.run(1_000);
    expect(places()).toEqual(before.slice(0, count));
  }
  expect(new Set(before).size).toBe(3);
});

test('services that share a volume share the node that fits them all', () => {
  create('a', { ...pinned, 'natswarm.volumes.with': 'b,c' }, ['one'], replicas(2));
  create('b', { ...pinned, 'natswarm.volumes.with': 'a,c' }, ['two']);
  create('c', { ...pinned, 'natswarm.volumes.with': 'a,b' }, ['one', 'two'], on('n3'));
  expect(['a', 'b', 'c'].flatMap(places)).toEqual(['n3', 'n3', 'n3', 'n3']);
});

test('a deliberate split is kept and reported; a changed constraint is not one', () => {
  create('a', pinned, ['data'], on('n1'));
  create('db', pinned, ['data'], on('n2'));
  expect(volumeWarnings(world.store, world.store.get('home', 'data')!)).toEqual([
    expect.stringContaining('n1 and n2'),
  ]);
  world.request('db', { ...on('n3'), ...replicas(0) });
  world.run(1_000);
  world.request('db', replicas(1));
  world.run(10_000);
  expect(places()[0]).toContain('on node n2, which does not fit');
});

test('an upgrade, and the label of the next deploy, restart nothing', () => {
  create('db', {}, ['data'], replicas(3));
  const before = wanted('db');
  // early versions have stored no homes
  world.apply([{ op: 'delete', kind: 'home', id: 'data' }]);
  world.request('db', { Labels: pinned });
  world.run(60_000);
  expect(wanted('db')).toEqual(before);
  world.request('db', { image: 'app:2' });
  world.run(60_000);
  expect(places()).toEqual(before.map(({ nodeId }) => nodeId));
});

test('a silent node may have the data', () => {
  store('n3');
  world.lose('n3');
  create('db', pinned, ['data']);
  expect(places()[0]).toContain('may exist on node n3');
  world.back('n3');
  world.run(1_000);
  expect(places()).toEqual(['n3']);
});

test.each([false, true])(
  'a worker that claims another node’s volume (as shared: %s) attracts nothing',
  (isShared) => {
    store('n2');
    store('n3', 'data', isShared);
    create('db', pinned, ['data']);
    expect(places()[0]).toContain('choose a copy');
    world.send('home.adopt', { id: 'data', node: 'n2' });
    world.lose('n2');
    world.apply(
      planMeasurement(
        world.store,
        world.store.get('home', 'data')!,
        ({ nodeId }) => ({ size: nodeId === 'n3' ? 'shared' : 'unknown' }),
        world.now,
      ),
    );
    world.run(60_000);
    expect(wanted('db')[0]?.nodeId).toBe('');
  },
);

test('records are bounded, and are part of checkpoints', () => {
  create('db', pinned, ['data'], replicas(limits.volumeUsersMax + 1));
  const { objects } = decodeCheckpoint(
    encodeCheckpoint({ epoch: 1, at: 0, leader: '', objects: world.store.dump() }),
  );
  expect(objects.home[0]?.copies.map(({ users }) => users.length)).toEqual([limits.volumeUsersMax]);
  world.apply(range(1, limits.volumeHomesMax).map((n) => putHome({ id: `v${n}`, copies: [] })));
  create('late', pinned, ['late']);
  create('cache', {}, ['cache']);
  expect([world.store.count('home'), ...places('late'), ...places('cache')]).toEqual([
    limits.volumeHomesMax,
    expect.stringContaining('already tracks'),
    'n2',
  ]);
});

test('a sidecar draws its owner to its volume, is replaced with it, and never runs without it', () => {
  store('n3');
  const Mounts = [{ Type: 'volume', Source: 'data', Target: '/d' }] as const;
  create('side', pinned, [], {
    task: { ContainerSpec: { Image: 'app:1', Mounts, Labels: { 'natswarm.sidecar-of': 'vpn' } } },
  });
  create('vpn', {}, []);
  world.report(wanted('vpn')[0]!, 'failed');
  world.run(1_000);
  expect(world.tasks('side').map(({ status }) => status.state)).toEqual(['shutdown', 'pending']);
  world.run(10_000);
  expect(wanted('side')).toMatchObject([{ nodeId: 'n3', owner: { id: wanted('vpn')[0]!.id } }]);
});

test('a scheduled backup whose node is down is overdue', () => {
  create('db', pinned, ['data']);
  world.send('secret.create', {
    spec: { Name: 'restic', Data: btoa('RESTIC_REPOSITORY=/b\nRESTIC_PASSWORD=x') },
  });
  const { id } = world.send('home.backup', {
    id: 'data',
    secret: 'restic',
    method: 'stop',
    schedule: '@hourly',
  });
  world.apply(schedules.plan(world.store, id, world.ctx()).changes);
  world.lose('n1');
  world.run(60_000);
  expect(kinds()).not.toContain('backup-failed');
  world.run(3_600_000);
  expect(kinds()).toContain('backup-failed');
});

test.each<[string, object]>([
  ['move', { id: '../etc', node: 'n2' }],
  ['move', { id: 'data', node: 'n1' }],
  ['move', { id: 'data', node: 'n2' }],
  ['move', { id: 'data', node: 'nowhere' }],
  ['restore', { id: 'other', node: 'n2', secret: 'restic', snapshot: '--target=/' }],
  ['restore', { id: 'other', node: 'n2', secret: 'restic', source: '../data' }],
  ['restore', { id: 'data', secret: 'restic' }],
  ['backup', { id: 'data', secret: 'restic', method: 'stop', keep: 'last=1 --repo=/' }],
  ['backup', { id: 'data', secret: 'restic', method: 'dump' }],
  ['cancel', { id: 'data' }],
])('%s refuses %j', (verb, body) => {
  create('db', pinned, ['data'], on('n1'));
  world.send('secret.create', {
    spec: { Name: 'restic', Data: btoa('RESTIC_REPOSITORY=/b\nRESTIC_PASSWORD=x') },
  });
  expect(() => world.send(`home.${verb}`, body)).toThrow(Fault);
});

test.each([
  { 'natswarm.volumes': 'sticky' },
  { 'natswarm.volumes.anonymous': 'yes' },
  { 'natswarm.volumes.with': 'a,'.repeat(100) },
  { 'natswarm.restart': 'never' },
  { 'natswarm.publish.bind-ports': '80=lo"; flush ruleset' },
])('the label %j is refused', (labels) => {
  expect(() => create('db', labels as unknown as Record<string, string>, [])).toThrow(Fault);
});
