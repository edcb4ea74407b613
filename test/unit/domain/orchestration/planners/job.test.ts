import { strict as assert } from 'node:assert';
import { expect, test } from '@jest/globals';
import type { Task } from '../../../../../domain/model/objects.ts';
import { isTerminal } from '../../../../../domain/common/task-state.ts';
import { type Fate, randomOf, seconds, show, World } from './world.ts';

const job = (TotalCompletions: number, MaxConcurrent = TotalCompletions) => ({
  Mode: { ReplicatedJob: { MaxConcurrent, TotalCompletions } },
});
const GlobalJob = { Mode: { GlobalJob: {} } };
const takes = (runsMs: number): Fate => ({ runsMs, ends: 'complete' });
const fails: Fate = { runsMs: 100, ends: 'failed' };

const completions = (world: World, id = 'job'): number =>
  world
    .tasks(id)
    .filter((t) => t.status.state === 'complete' && t.specVersion === world.service(id).specVersion)
    .length;
const atWork = (world: World): Task[] =>
  world.tasks('job').filter(({ status, nodeId }) => nodeId !== '' && !isTerminal(status.state));

test('each slot from 0 on is done once, so many at the same time as may', () => {
  const world = new World(3);
  world.fate = () => takes(1_000);
  let most = 0;
  world.onApplied = () => (most = Math.max(most, atWork(world).length));
  world.create('job', job(5, 2));
  world.run(1_500);
  expect(completions(world)).toBe(2);
  world.run(60_000);
  expect(world.tasks('job').map((t) => t.slot)).toEqual([0, 1, 2, 3, 4]);
  expect(completions(world)).toBe(5);
  expect(most).toBe(2);
  expect(world.plan('job')).toEqual({ changes: [], reasons: [] });
});

test('what fails is tried again after its delay, but not what its restart policy forbids', () => {
  const world = new World(1);
  world.fate = ({ restarts = 0 }) => (restarts < 2 ? fails : takes(1_000));
  world.create('job', { ...job(1), task: { RestartPolicy: { Delay: 5 * seconds } } });
  world.run(3_000);
  expect(show(world.tasks('job'))).toEqual(['n1 failed/shutdown app:1', 'n1 ready/ready app:1']);
  world.run(60_000);
  expect(completions(world)).toBe(1);
  expect(world.tasks('job')).toHaveLength(3);

  world.fate = () => fails;
  world.create('never', { ...job(3, 1), task: { RestartPolicy: { Condition: 'none' } } });
  world.run(60_000);
  // Swarm goes on to make new tasks for ever here
  expect(world.tasks('never').map((t) => [t.slot, t.status.state])).toEqual([
    [0, 'failed'],
    [1, 'failed'],
    [2, 'failed'],
  ]);
  expect(world.plan('never').reasons).toEqual([{ kind: 'restart-policy', count: 3 }]);
});

test('any change runs it anew, once the tasks of the run before have stopped', () => {
  const world = new World(1);
  world.create('job', job(2));
  world.stopMs = () => 4_000;
  world.run(1_000);
  world.update('job', { Labels: { changed: 'yes' } });
  world.run(3_000);
  expect(show(world.tasks('job'))).toEqual([
    '1 running/shutdown app:1',
    'n1 running/shutdown app:1',
  ]);
  expect(world.plan('job').reasons).toEqual([{ kind: 'earlier-run-stopping', count: 1 }]);
  world.fate = () => takes(1_000);
  world.run(5_000);
  expect(completions(world)).toBe(2);
});

test('runs that are done stay as history, as many as a slot keeps tasks', () => {
  const world = new World(1);
  world.fate = () => takes(100);
  world.create('job', job(2));
  for (let run = 1; run <= 7; run++) {
    world.run(2_000);
    world.update('job', {});
  }
  world.run(2_000);
  expect(world.tasks('job').map((t) => t.specVersion)).toEqual([4, 4, 5, 5, 6, 6, 7, 7, 8, 8]);
});

test('every node does a global job once, also one that comes later, or back', () => {
  const world = new World(2);
  world.fate = () => takes(1_000);
  world.create('job', GlobalJob);
  world.settle();
  world.node('n1', { spec: { Availability: 'drain' } });
  world.run(5_000);
  expect(completions(world)).toBe(1);
  world.addNode('n3');
  world.node('n1', { spec: { Availability: 'active' } });
  world.run(10_000);
  expect(
    world
      .tasks('job')
      .filter((t) => t.status.state === 'complete')
      .map((t) => t.nodeId)
      .sort(),
  ).toEqual(['n1', 'n2', 'n3']);
  expect(world.plan('job').changes).toEqual([]);
});

test('a lost task that turns out to be done ends the one that was to do it again', () => {
  const world = new World(2);
  world.create('job', job(1));
  world.settle();
  const [lost] = world.tasks('job') as [Task];
  world.node(lost.nodeId, { state: 'down' });
  world.settle();
  expect(atWork(world)).toHaveLength(2);
  world.node(lost.nodeId, { state: 'ready' });
  world.report(lost, 'complete');
  world.run(60_000);
  expect(show(world.tasks('job'))).toEqual(
    [
      `${lost.nodeId} complete/shutdown app:1`,
      `${lost.nodeId === 'n1' ? 'n2' : 'n1'} shutdown/shutdown app:1`,
    ].sort(),
  );
});

test.each(Array.from({ length: Number(process.env['SEEDS'] ?? 30) }, (_, i) => i + 1))(
  'seed %i: whatever happens, a job is done exactly, never with more tasks than may run',
  (seed) => {
    const random = randomOf(seed);
    const pick = (most: number) => 1 + Math.floor(random() * most);
    const world = new World(3);
    const most = pick(4);
    const total = pick(9);
    world.fate = () => (random() < 0.3 ? fails : takes(pick(10_000)));
    world.stopMs = () => pick(9_000);
    // a task on a node that is down cannot be counted: what it did was begun elsewhere
    const isHeard = (task: Task) => world.store.node(task.nodeId)?.status.state === 'ready';
    let isAnyLost = false;
    world.onApplied = () => {
      if (!isAnyLost) assert(atWork(world).filter(isHeard).length <= most, 'too many at work');
    };
    world.create('job', { ...job(total, most), task: { RestartPolicy: { Delay: seconds } } });
    for (let i = 0; i < 20; i++) {
      const node = `n${pick(3)}`;
      if (random() < 0.2) world.update('job', { Labels: { at: `${i}` } });
      else if (random() < 0.3) {
        isAnyLost = true;
        world.node(node, { state: 'down' });
      } else world.node(node, { state: 'ready' });
      if (random() < 0.2)
        world.cut = ({ changes }) =>
          random() < 0.5 ? pick(changes.length + 1) - 1 : changes.length;
      world.run(pick(5_000));
    }
    world.cut = ({ changes }) => changes.length;
    for (const node of ['n1', 'n2', 'n3']) world.node(node, { state: 'ready' });
    world.run(600_000);
    const done = world
      .tasks('job')
      .filter((t) => t.specVersion === world.service('job').specVersion);
    const slots = done.filter((t) => t.status.state === 'complete').map((t) => t.slot);
    expect([...new Set(slots)].sort((a, b) => a - b)).toEqual(
      Array.from({ length: total }, (_, i) => i),
    );
    expect(atWork(world)).toEqual([]);
  },
);
