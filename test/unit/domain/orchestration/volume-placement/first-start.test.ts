// A new copy or path pins its replica only once a container has started on it.

import { describe, expect, test } from '@jest/globals';
import { firstStartLevel } from '../../../../../domain/store/format/levels.ts';
import type { Task, TaskStatus } from '../../../../../domain/model/objects.ts';
import type { Mount } from '../../../../../domain/model/spec.ts';
import { problems } from '../../../../../domain/monitoring/problems/problems.ts';
import { patchOf } from '../../../../../domain/store/changes.ts';
import { planMeasurement } from '../../../../../domain/orchestration/volume-placement/sizes.ts';
import { forever, replicas, type SpecPatch } from '../planners/world.ts';
import {
  adopt,
  bind,
  create,
  loseForAnHour,
  on,
  places,
  policy,
  update,
  volume,
  wanted,
  world,
} from './unlabelled-db.ts';

const container = { id: 'c', pid: 0, exitCode: 0 };
const startFailure = {
  state: 'failed',
  err: 'starting container failed: port',
  container,
} as const;

/** Creates the service with a task that stays `starting`. */
function createStarting(mount: Mount, patch?: SpecPatch): Task {
  world.startMs = ({ serviceId, nodeId }) => (serviceId === 'db' && nodeId === 'n1' ? Infinity : 0);
  create([mount], patch);
  expect(wanted()).toMatchObject([{ nodeId: 'n1', status: { state: 'starting' } }]);
  // the engine creates the volume with the container
  world.disks.set('n1', new Map([['data', false]]));
  return wanted()[0]!;
}

/** Ends the task, and makes n1 reject its successors. */
function end({ id }: Task, status: Partial<TaskStatus> & Pick<TaskStatus, 'state'>): void {
  rejectOn('n1');
  world.apply([patchOf('task', id, { status: { at: world.now, message: '', ...status } })]);
  world.run(0);
}

function rejectOn(id: string): void {
  world.fate = ({ serviceId, nodeId }) =>
    serviceId === 'db' && nodeId === id ? { fails: 'preparing' } : forever;
}

const waitsForN1 = [expect.stringMatching(/node n1, which does not fit/)];

describe.each<[string, Mount, SpecPatch]>([
  ['a volume', volume, {}],
  ['a pinned volume', volume, policy('pinned')],
  ['a local path', bind('/srv/pg'), {}],
  ['a tracked directory', bind('/srv/pg'), { Labels: { 'natswarm.directories': '/srv/pg' } }],
])('a replica with %s', (_, mount, patch) => {
  test('follows a new constraint if its first node has rejected it', () => {
    rejectOn('n1');
    create([mount], patch);
    update(on('n3'));
    expect(wanted()).toMatchObject([{ nodeId: 'n3', status: { state: 'running' } }]);
    expect(problems({ view: world.store }, world.now)).toEqual([]);
  });

  test('tries another node if the engine could not start its container, and is pinned there', () => {
    end(createStarting(mount, patch), startFailure);
    world.run(60_000);
    expect(wanted()).toMatchObject([{ nodeId: 'n2', status: { state: 'running' } }]);
    loseForAnHour('n2');
    expect(places()).toEqual([expect.stringMatching(/node n2, which is down/)]);
  });

  test.each<[string, Partial<TaskStatus> & Pick<TaskStatus, 'state'>]>([
    ['has never become healthy', { state: 'failed', err: 'task: non-zero exit (137)', container }],
    ['was stopped while it started', { state: 'shutdown', container }],
    ['was rejected by the leader while it started', { state: 'rejected', container }],
    ['was lost', { state: 'orphaned' }],
  ])('stays pinned if its container %s', (_name, status) => {
    end(createStarting(mount, patch), status);
    world.run(60_000);
    update(on('n3'));
    expect(places()).toEqual(waitsForN1);
  });

  test('stays pinned if its task is deleted before its end is known', () => {
    const { id } = createStarting(mount, patch);
    rejectOn('n1');
    world.apply([{ op: 'delete', kind: 'task', id }]);
    world.run(60_000);
    update(on('n3'));
    expect(places()).toEqual(waitsForN1);
  });

  test('waits for a node that is lost before it reports the start', () => {
    createStarting(mount, patch);
    loseForAnHour('n1');
    expect(places()).toEqual([expect.stringMatching(/node n1, which is down/)]);
  });

  test('stays pinned if a later task cannot start', () => {
    create([mount], patch);
    end(wanted()[0]!, { state: 'failed' });
    world.run(60_000);
    update(on('n3'));
    expect(places()).toEqual(waitsForN1);
  });

  test('is pinned at once while a manager of the last release may lead', () => {
    world.apply([patchOf('cluster', 'c', { featureLevel: firstStartLevel - 1 })]);
    end(createStarting(mount, patch), startFailure);
    update(on('n3'));
    expect(places()).toEqual(waitsForN1);
  });
});

describe('data that no task has written', () => {
  test('pins if it was found', () => {
    world.disks.set('n1', new Map([['data', false]]));
    rejectOn('n1');
    create([volume]);
    update(on('n3'));
    expect(places()).toEqual(waitsForN1);
  });

  test('pins if it was adopted', () => {
    world.send('home.adopt', { id: 'data', node: 'n1' });
    rejectOn('n1');
    create([volume]);
    update(on('n3'));
    expect(places()).toEqual(waitsForN1);
  });

  test('pins if it is an adopted path', () => {
    create([bind('/srv/pg')]);
    update(replicas(0));
    adopt('/srv/pg', 'n2');
    rejectOn('n2');
    update(replicas(1));
    update(on('n3'));
    expect(places()).toEqual([expect.stringMatching(/node n2, which does not fit/)]);
  });

  test('is reported once somebody writes to an unused copy', () => {
    end(createStarting(volume), startFailure);
    world.run(60_000);
    const kindsAt = (size: number): readonly string[] => {
      const home = world.store.get('home', 'data')!;
      world.apply(planMeasurement(world.store, home, () => ({ size, isEmpty: false }), world.now));
      return problems({ view: world.store }, world.now).map(({ kind }) => kind);
    };
    expect([kindsAt(8_192), kindsAt(8_192)]).toEqual([[], []]);
    expect(kindsAt(1_000_000)).toEqual(['volume-left-behind']);
  });
});

test('a copy that one replica has started on pins another that could not', () => {
  world.fate = ({ serviceId, slot }) =>
    serviceId === 'db' && slot === 2 ? { fails: 'preparing' } : forever;
  create([volume], { ...policy('pinned'), ...replicas(2) });
  world.run(60_000);
  expect(world.store.get('home', 'data')?.copies).toEqual([
    expect.objectContaining({ state: 'live', nodeId: 'n1', users: ['db.1', 'db.2'] }),
  ]);
});
