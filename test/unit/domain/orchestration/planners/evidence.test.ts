import { expect, test } from '@jest/globals';
import {
  assignmentChanges,
  assignmentOf,
  assignmentsOf,
  evidenceAssignmentOf,
} from '../../../../../domain/orchestration/sessions/assignments.ts';
import { imagesInUse } from '../../../../../domain/orchestration/images/in-use.ts';
import type { Task } from '../../../../../domain/model/objects.ts';
import { patchNode, patchOf } from '../../../../../domain/store/changes.ts';
import { tasksWithEvidence } from '../../../../../domain/store/evidence.ts';
import { range } from '../../../../support/tier.ts';
import { clusterOf, forever, randomOf, replicas, type SpecPatch, type World } from './world.ts';

const minute = 60_000;
const day = 24 * 60 * minute;
const job = { Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } } };
const lowDisk = { free: 1, size: 100, inodes: 0, freeInodes: 0, since: 0, usage: {} };

function started(patch: SpecPatch = {}, nodes = 1): World {
  const world = clusterOf(nodes);
  world.create('web', patch);
  world.run(day);
  return world;
}

const keptId = (world: World): string | undefined => world.store.get('evidence', 'web')?.task.id;

const runningIn = (world: World, slot?: number): Task =>
  world
    .tasks('web')
    .find((task) => task.status.state === 'running' && task.slot === (slot ?? task.slot)) as Task;

/** Crashes the running task, and then its successors after these run times. Returns the ID of the first. */
function crash(world: World, laterRunsMs: readonly number[] = Array(6).fill(1_000), slot?: number) {
  const { id } = runningIn(world, slot);
  for (const runMs of [0, ...laterRunsMs]) {
    world.run(runMs);
    world.report(runningIn(world, slot), 'failed');
    world.run(5_000);
  }
  return id;
}

function limitHistory(world: World, TaskHistoryRetentionLimit: number): void {
  const spec = { ...world.store.cluster()!.spec, Orchestration: { TaskHistoryRetentionLimit } };
  world.apply([patchOf('cluster', 'c', { spec })]);
}

test.each([
  ['replicated service', {}],
  ['global service', { Mode: { Global: {} } }],
  ['job that is retried', job],
  ['service that counts its attempts', { task: { RestartPolicy: { MaxAttempts: 2, Window: 1 } } }],
])('a %s keeps the first failure of its restart loop', (_, patch) => {
  const world = started(patch);
  const first = crash(world, Array(20).fill(1_000));
  expect(keptId(world)).toBe(first);
  expect(world.store.task(first)).toBeUndefined();
});

test.each([
  ['that vary', [1_000, 30_000, 2_000, 55_000, 1_000, 1_000, 1_000, 1_000]],
  ['of 90 s each', Array(8).fill(90_000)],
])('runs %s belong to one loop', (_, runs) => {
  const world = started();
  const first = crash(world, runs);
  expect(keptId(world)).toBe(first);
});

test('a later loop replaces the kept task, but a single crash does not', () => {
  const world = started();
  const first = crash(world);
  world.run(60 * minute);
  crash(world, []);
  for (const version of range(2, 9)) {
    world.update('web', { image: `app:${version}` });
    world.run(minute);
  }
  expect(keptId(world)).toBe(first);
  crash(world);
  world.run(2 * minute);
  const latest = crash(world);
  expect(keptId(world)).toBe(latest);
});

test('a crash is kept when its successors are rejected, and replaces a rejected task', () => {
  const world = started();
  const first = runningIn(world);
  world.fate = () => ({ fails: 'preparing' });
  world.report(first, 'failed');
  world.run(2 * minute);
  expect(keptId(world)).toBe(first.id);
  world.update('web', { image: 'app:2' });
  world.run(2 * minute);
  expect(world.store.get('evidence', 'web')?.task.status.state).toBe('rejected');
  world.fate = () => forever;
  world.run(10_000);
  const crashed = crash(world);
  expect(keptId(world)).toBe(crashed);
});

test('of replicas that begin to fail together, the earliest failure is kept', () => {
  const world = started(replicas(3));
  const earliest = crash(world, [], 2);
  crash(world, undefined, 1);
  // its successor has not run long enough to end the loop
  crash(world, undefined, 2);
  crash(world, undefined, 3);
  expect(keptId(world)).toBe(earliest);
  world.run(11 * minute);
  const later = crash(world, undefined, 3);
  expect(keptId(world)).toBe(later);
});

test('a scheduled job keeps its last failed task after a successful retry and further runs', () => {
  const world = started({ ...job, Labels: { 'natswarm.schedule': '@hourly' } });
  const run = (failures: number): string | undefined => {
    world.apply([patchOf('service', 'web', { nextRunAt: world.now })]);
    world.run(minute);
    const last = range(0, failures).map(() => crash(world, []));
    world.report(runningIn(world), 'complete');
    world.run(minute);
    return last.at(-1);
  };
  for (const failures of [1, 7]) {
    const last = run(failures);
    for (const _ of range(0, 7)) run(0);
    expect(keptId(world)).toBe(last);
  }
});

test('it belongs to no slot: a scale-down keeps it, and a scale-up starts afresh', () => {
  const world = started({ task: { RestartPolicy: { MaxAttempts: 2 } } });
  const first = crash(world, [1_000, 1_000]);
  world.update('web', replicas(0));
  world.run(minute);
  expect([keptId(world), world.tasks('web')]).toEqual([first, []]);
  world.update('web', replicas(1));
  world.settle();
  expect(world.tasks('web').map(({ slot, status, exits }) => [slot, status.state, exits])).toEqual([
    [1, 'running', undefined],
  ]);
});

test('it does not protect its image on other nodes', () => {
  const world = started();
  crash(world);
  for (const version of range(2, 9)) {
    world.update('web', { image: `app:${version}` });
    world.run(minute);
  }
  expect(keptId(world)).toBeDefined();
  expect(imagesInUse(world.store).has('app:1')).toBe(false);
});

test('it expires seven days after the failure by the clock of the leader, also of a new one', () => {
  const world = started();
  world.clockOffsetMs = 30 * day;
  const endsAt = world.now + 7 * day;
  const first = crash(world);
  world.changeLeader();
  world.run(minute);
  expect(world.settle()).toBe(endsAt);
  world.run(endsAt - world.now - 1);
  expect(keptId(world)).toBe(first);
  world.run(1);
  expect(keptId(world)).toBeUndefined();
});

const ends: Record<string, (world: World) => unknown> = {
  'a low disk': (world) => world.apply([patchNode('n1', { lowDisk })]),
  'a history limit of 0': (world) => limitHistory(world, 0),
  'a history limit of 1': (world) => limitHistory(world, 1),
};

test.each(Object.entries(ends))('with %s, no task is kept', (_, end) => {
  const world = started();
  crash(world);
  end(world);
  world.run(60 * minute);
  expect(keptId(world)).toBeUndefined();
  world.onApplied = (applied) => expect(applied.map(({ kind }) => kind)).not.toContain('evidence');
  crash(world);
});

test.each<[string, (world: World) => unknown]>([
  ['its service is removed', (world) => world.send('service.remove', { id: 'web' })],
  ['its node is removed', (world) => world.send('node.remove', { id: 'n1', force: true })],
  [
    'a new task would take over its anonymous volumes',
    (world) => world.update('web', { Labels: { 'natswarm.volumes.anonymous': 'keep' } }),
  ],
])('it is deleted when %s', (_, end) => {
  const world = started();
  crash(world);
  expect(keptId(world)).toBeDefined();
  end(world);
  world.settle();
  expect(keptId(world)).toBeUndefined();
});

test("it is deleted when its job's retention expires", () => {
  const world = started({ ...job, Labels: { 'natswarm.job.retain': '1h' } });
  const first = crash(world);
  world.report(runningIn(world), 'complete');
  world.run(59 * minute);
  expect(keptId(world)).toBe(first);
  world.run(minute);
  expect(keptId(world)).toBeUndefined();
});

test('a history limit of 2 keeps it', () => {
  const world = started();
  limitHistory(world, 2);
  const first = crash(world);
  expect(keptId(world)).toBe(first);
});

test('it stays assigned to its own node only, which gets no secrets for it', () => {
  const world = started({ task: { Placement: { Constraints: ['node.id==n1'] } } }, 2);
  const first = crash(world);
  const { store } = world;
  expect(assignmentsOf(store, 'n1')).toContain(first);
  expect(evidenceAssignmentOf(store, 'n1', first)?.isEvidence).toBe(true);
  expect(evidenceAssignmentOf(store, 'n2', first)).toBeUndefined();
  expect(assignmentOf(store, 'n1', first)).toBeUndefined();
  const told: string[] = [];
  world.onApplied = (applied) => told.push(...(assignmentChanges(applied).get('n1') ?? []));
  world.run(7 * day);
  expect(told).toEqual([first]);
  expect(evidenceAssignmentOf(store, 'n1', first)).toBeUndefined();
});

test('a plan that is cut after any change loses nothing, and lists no task twice', () => {
  const world = started();
  world.cut = () => 1;
  world.onApplied = () => {
    const ids = tasksWithEvidence(world.store, 'web').map(({ id }) => id);
    expect(ids).toEqual([...new Set(ids)]);
  };
  const first = crash(world);
  expect(keptId(world)).toBe(first);
});

test.each(range(1, 6))('tasks are the same as in a swarm that keeps none, seed %i', (seed) => {
  const play = (keepsNone: boolean) => {
    const world = started(replicas(2), 3);
    const apply = world.apply.bind(world);
    if (keepsNone)
      world.apply = (changes) => apply(changes.filter(({ kind }) => kind !== 'evidence'));
    const random = randomOf(seed);
    const seen = range(0, 200).map(() => {
      const [draw, task] = [random(), runningIn(world)];
      if (draw < 0.05) world.update('web', replicas(Math.floor(random() * 4)));
      else if (draw < 0.1) world.update('web', { image: `app:${draw}` });
      else if (task) world.report(task, 'failed');
      world.run(random() * 40_000);
      return world.tasks('web').map((one) => [one.id, one.slot, one.nodeId, one.status.state]);
    });
    return { seen, kept: world.store.count('evidence') };
  };
  const plain = play(true);
  expect(plain.kept).toBe(0);
  expect(play(false)).toEqual({ seen: plain.seen, kept: 1 });
});
