import { describe, expect, test } from '@jest/globals';
import { schedules } from '../../../../../actors/manager/leader/reconcile/schedules.ts';
import { withNodeFields } from '../../../../../domain/orchestration/sessions/node-fields.ts';
import { kinds } from '../../../../../domain/store/kinds/table.ts';
import type { Node } from '../../../../../domain/model/objects.ts';
import type { SwarmRestore } from '../../../../../domain/model/swarm-restore.ts';
import type { VolumeCopy } from '../../../../../domain/model/volume-home.ts';
import { planService } from '../../../../../domain/orchestration/planners/plan-service.ts';
import {
  mapNodes,
  type NewServer,
  restoreServers,
} from '../../../../../domain/volumes/recovery/node-map.ts';
import {
  type FoundSnapshot,
  restoreVolumes,
} from '../../../../../domain/volumes/recovery/restore-plan.ts';
import { restoredState } from '../../../../../domain/volumes/recovery/restored-state.ts';
import { drillRefusal } from '../../../../../domain/orchestration/scheduler/drill.ts';
import { nodeMatches, parseConstraints } from '../../../../../domain/spec/constraint.ts';
import type { Change } from '../../../../../domain/store/changes.ts';
import { lockOn } from '../../../../../domain/orchestration/volume-placement/homes.ts';
import { arrived } from '../../../../../domain/orchestration/volume-placement/lifecycle.ts';
import { Random } from '../../../../../simulation/random.ts';
import { RecoveryWorld, restic, volume } from './world.ts';

const servers = (...names: string[]): readonly NewServer[] =>
  names.map((hostname) => ({ destination: `root@${hostname}`, hostname, cpu: 'x86_64' }));

const snapshot = (id: string, fields: Partial<FoundSnapshot> = {}): FoundSnapshot => ({
  id,
  at: 5,
  bytes: 1,
  method: 'pause',
  history: 'other',
  run: id,
  ...fields,
});

function planOf(
  old: RecoveryWorld,
  names: string[],
  found: Record<string, FoundSnapshot[] | string> = {},
  isDrill = false,
): SwarmRestore {
  const map = mapNodes(old.store, servers(...names), []);
  return {
    asOf: 1,
    isDrill,
    servers: restoreServers(old.store, map),
    volumes: restoreVolumes(
      old.store,
      map,
      new Map(
        Object.entries(found).map(([id, one]) => [
          id,
          typeof one === 'string' ? { error: one } : { snapshots: one },
        ]),
      ),
    ),
  };
}

/** The restored swarm, whose nodes `n11`, `n12` … have joined. */
function restored(old: RecoveryWorld, restore: SwarmRestore): RecoveryWorld {
  const objects = restoredState(old.store, {
    now: 0,
    restore,
    images: [],
    settings: { text: restic, data: btoa(restic) },
  });
  const world = new RecoveryWorld();
  world.ctx = old.ctx;
  world.apply(
    kinds.flatMap((kind) =>
      [...world.store.list(kind)].map(({ id }): Change => ({ op: 'delete', kind, id })),
    ),
  );
  world.apply(
    kinds.flatMap((kind) => objects[kind].map((object) => ({ op: 'put', kind, object }) as Change)),
  );
  for (const [i, { isManager }] of restore.servers.entries())
    world.addNode(11 + i, isManager ? 'manager' : 'worker');
  return world;
}

const finish = (world: RecoveryWorld): unknown =>
  world.run('recovery.finish', { nodes: [...world.store.list('node')].map(({ id }) => id) });

describe('the map of nodes', () => {
  const shown = (names: string[], wishes: string[] = []): readonly string[] => {
    const { store } = new RecoveryWorld();
    return restoreServers(store, mapNodes(store, servers(...names), wishes)).map(
      ({ destination, isManager, replaces }) =>
        `${destination}${isManager ? '*' : ''} ${replaces.map(({ hostname }) => hostname).join()}`,
    );
  };

  test('a node that was being rebooted gets its usual availability, and no reboot', () => {
    const world = new RecoveryWorld();
    const Labels = { zone: 'a', 'reboot.boot': 'b', 'reboot.availability': 'active' };
    const spec = { Role: 'manager', Availability: 'drain', Labels } as const;
    world.apply([{ op: 'patch', kind: 'node', id: 'n1', fields: { spec } }]);
    const map = mapNodes(world.store, servers('h1', 'h2', 'h3'), []);
    const { availability, labels } = restoreServers(world.store, map)[0] ?? {};
    expect([availability, labels]).toEqual(['active', { zone: 'a' }]);
  });

  test('a wish comes before a hostname, and the rest is spread evenly', () => {
    expect(shown(['a', 'b'])).toEqual(['root@a* h1,h3', 'root@b h2']);
    expect(shown(['H3', 'h1', 'x', 'y'])).toEqual([
      'root@h1* h1',
      'root@H3 h3',
      'root@x h2',
      'root@y ',
    ]);
    expect(shown(['h1', 'b'], ['h1=b', 'n2=root@b'])).toEqual(['root@b* h1,h2', 'root@h1 h3']);
  });

  test.each([
    ['h9=a', 'no node h9'],
    ['h1=z', 'one of the given servers'],
    ['h1', 'NODE=DESTINATION'],
  ])('--map %s is refused', (wish, error) => {
    expect(() => shown(['a'], [wish])).toThrow(error);
  });

  const keys = [
    'node.hostname h',
    'node.id n',
    'node.ip 10.0.0.',
    'node.labels.zone z',
    'engine.labels.disk d',
  ];

  test.each(Array.from({ length: 40 }, (_, seed) => seed))(
    'seed %i: each service fits the server of each node that it fitted',
    (seed) => {
      const random = new Random(seed);
      const old = new RecoveryWorld();
      for (const n of [2, 3]) old.addNode(n, 'worker', { zone: `z${random.pick([1, 2, 3])}` });
      const constraint = (): string =>
        random
          .pick([...keys.map((key) => `${key}${random.pick([1, 2, 3])}`), 'node.role worker'])
          .replace(' ', random.pick(['==', ' != ']));
      const lists = Array.from({ length: 6 }, () => [constraint(), constraint()]);
      for (const [i, Constraints] of lists.entries())
        old.create({
          Name: `s${i}`,
          TaskTemplate: { ContainerSpec: { Image: 'x' }, Placement: { Constraints } },
        });
      old.enable();
      const plan = planOf(old, ['h11', 'h12', 'h13'].slice(0, random.pick([1, 2, 3])));
      const world = restored(old, plan);
      finish(world);
      for (const node of old.store.list('node')) {
        const i = plan.servers.findIndex(({ replaces }) =>
          replaces.some(({ addr }) => addr === node.status.addr),
        );
        const fitting = lists.filter((list) => nodeMatches(parseConstraints(list), node));
        expect(
          fitting.filter(
            (list) => !nodeMatches(parseConstraints(list), world.store.node(`n${11 + i}`) as Node),
          ),
        ).toEqual([]);
      }
    },
  );

  test('a server that stands for one node is avoided in its place', () => {
    const old = new RecoveryWorld();
    old.enable();
    const world = restored(old, planOf(old, ['h11', 'h12', 'h13']));
    finish(world);
    const fitting = (text: string): readonly string[] =>
      [...world.store.list('node')]
        .filter((node) => nodeMatches(parseConstraints([text]), node))
        .map(({ id }) => id);
    expect([
      fitting('node.hostname==H2'),
      fitting('node.hostname!=h2'),
      fitting('node.hostname==h12'),
    ]).toEqual([['n12'], ['n11', 'n13'], ['n12']]);
  });

  test('a second restore keeps the names of the first', () => {
    const old = new RecoveryWorld();
    old.enable();
    const world = restored(old, planOf(old, ['h11']));
    finish(world);
    expect(planOf(world, ['h21']).servers[0]?.labels['natswarm.satisfies']?.split(',')).toEqual(
      ['h11', 'h1', 'h2', 'h3'].map((name) => `node.hostname==${name}`),
    );
  });

  test('a joining node cannot claim the name of another', () => {
    const world = new RecoveryWorld();
    const nodeId = 'j'.repeat(25);
    world.run('node.join', {
      nodeId,
      token: 'W',
      pin: 'a'.repeat(64),
      labels: { 'natswarm.satisfies': 'node.hostname==h1', a: 'b' },
    });
    expect(world.store.node(nodeId)?.spec.Labels).toEqual({ a: 'b' });
  });
});

describe('the restored state', () => {
  test('each volume gets the latest files of its data, or a reason', () => {
    const old = new RecoveryWorld();
    for (const name of ['a', 'b', 'c', 'd']) old.serve(name, [volume(name)], 'n2');
    old.enable();
    const found = {
      a: [
        snapshot('1', { history: 'aid' }),
        snapshot('2'),
        snapshot('3', { history: 'aid', method: 'dump' }),
      ],
      b: [snapshot('4', { method: 'dump' })],
      c: 'wrong password',
    };
    expect(planOf(old, ['x', 'y'], found).volumes).toEqual([
      { name: 'a', destination: 'root@y', snapshot: { id: '1', at: 5, bytes: 1 } },
      ...['is a dump', 'wrong password', 'no backup'].map((text) =>
        expect.objectContaining({ problem: expect.stringContaining(text) }),
      ),
    ]);
  });

  test('it knows no old node, and even a task under "prefer" waits for its data', () => {
    const old = new RecoveryWorld();
    old.task(old.service(old.serve('db', [volume('data')], 'n2')), 'running', { nodeId: 'n2' });
    old.enable();
    const world = restored(old, planOf(old, ['x']));
    expect([world.store.count('node'), world.store.count('task')]).toEqual([1, 0]);
    finish(world);
    const task = world.task(world.named('db'), 'pending', { nodeId: '' });
    expect(lockOn(world.store, task, world.home('data'))?.err).toContain('volume data was lost');
    world.run('home.release', { id: 'data' });
    expect(lockOn(world.store, task, world.home('data'))).toBeUndefined();
  });

  test('a completed job is not repeated, an interrupted one is, and a scheduled one waits for its time', () => {
    const old = new RecoveryWorld();
    const job = (Name: string, labels: object = {}) =>
      old.service(
        old.create({
          Name,
          Labels: labels,
          Mode: { ReplicatedJob: {} },
          TaskTemplate: { ContainerSpec: { Image: 'x' } },
        }),
      );
    old.task(job('done'), 'complete');
    old.task(job('cut'), 'running');
    const { id } = job('mail', { 'natswarm.schedule': '@daily' });
    old.apply([{ op: 'patch', kind: 'service', id, fields: { runVersion: 1, nextRunAt: 1 } }]);
    old.task(old.service(id), 'running');
    old.enable();
    const world = restored(old, planOf(old, ['x']));
    const starts = (name: string): boolean =>
      planService(world.store, world.named(name).id, world.ctx).changes.some(
        ({ op }) => op === 'create' || op === 'put',
      );
    expect(['done', 'cut', 'mail'].map(starts)).toEqual([false, true, false]);
  });

  test.each([
    ['none', 'complete', false],
    ['on-failure', 'complete', false],
    ['any', 'complete', true],
    ['none', 'running', true],
  ] as const)('restart policy %s, last task %s: runs again: %s', (Condition, state, runs) => {
    const old = new RecoveryWorld();
    const TaskTemplate = { ContainerSpec: { Image: 'x' }, RestartPolicy: { Condition } };
    const id = old.create({ Name: 'once', TaskTemplate });
    old.task(old.service(id), state, { desired: state === 'complete' ? 'shutdown' : 'running' });
    old.enable();
    const world = restored(old, planOf(old, ['x']));
    expect(planService(world.store, id, world.ctx).changes.length > 0).toBe(runs);
  });

  test('nothing is backed up before the restore has finished', () => {
    const old = new RecoveryWorld();
    old.enable();
    const world = restored(old, planOf(old, ['x', 'y']));
    expect(() => world.run('recovery.backup', {})).toThrow('being restored');
    expect(() => world.run('recovery.finish', { nodes: ['n11', 'n11'] })).toThrow('2 servers');
    finish(world);
    expect(world.run('recovery.backup', {})).toEqual({ id: 'recovery' });
  });
});

describe('a drill', () => {
  const old = new RecoveryWorld();
  old.serve('db', [volume('data')]);
  old.serve('nfs', [
    volume('share', undefined, { VolumeOptions: { DriverConfig: { Options: { type: 'nfs' } } } }),
  ]);
  old.create({
    Name: 'host',
    TaskTemplate: { ContainerSpec: { Image: 'x' }, Networks: [{ Target: 'host' }] },
  });
  old.enable();
  const world = restored(old, planOf(old, ['x'], {}, true));
  finish(world);

  test.each([
    ['recovery.backup', {}],
    ['recovery.enable', {}],
    ['home.backup', { id: 'data' }],
  ])('it refuses %s', (name, body) => {
    expect(() => world.run(name, body)).toThrow('drill');
  });

  test('it schedules no run, and isolates or leaves out each task', () => {
    expect(schedules.plan(world.store, world.named('data-backup').id, world.ctx).changes).toEqual(
      [],
    );
    const refusals = ['db', 'nfs', 'host', 'data-backup'].map((name) =>
      drillRefusal(world.store, world.named(name).spec.TaskTemplate),
    );
    expect(refusals.map(Boolean)).toEqual([false, true, true, true]);
    expect(withNodeFields(world.store, world.task(world.named('db'), 'assigned')).isDrill).toBe(
      true,
    );
  });
});

test('after a restore, the data that tasks had left on a lost node is not restored again', () => {
  const world = new RecoveryWorld();
  world.serve('db', [volume('data')], 'n1');
  const home = world.home('data');
  const [live] = home.copies as [VolumeCopy];
  const left = { ...live, nodeId: 'n2', state: 'abandoned', users: [], leftBy: 'db.1' } as const;
  const source = { kind: 'restore', volume: 'data', secret: 'restic', snapshot: '' } as const;
  const transfer = { id: 't', source, to: 'n1', mayOverwrite: true, step: 'finish' } as const;
  const { copies } = arrived({ ...home, copies: [live, left] }, transfer, live, [live]);
  expect(copies.map(({ nodeId, state }) => `${nodeId} ${state}`).sort()).toEqual([
    'n1 live',
    'n2 replaced',
  ]);
});
