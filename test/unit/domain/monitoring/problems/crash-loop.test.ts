import { expect, test } from '@jest/globals';
import { problemRow } from '../../../../../api/watch/problems.ts';
import { problems } from '../../../../../domain/monitoring/problems/problems.ts';
import { type Fate, forever, World } from '../../orchestration/planners/world.ts';

test('a crash loop counts more failures than the task history keeps', () => {
  const world = new World();
  world.fate = () => ({ runsMs: 1_000, ends: 'failed' });
  world.create('web');
  world.run(119_000);
  expect(problems({ view: world.store }, world.now)[0]?.why).toContain('20 failures');
});

const MINUTE = 60_000;
const crash: Fate = { runsMs: 2_000, ends: 'failed' };
const unnumbered = { service: () => undefined, node: () => undefined };
const problemsIn = (world: World) => problems({ view: world.store }, world.now);

test.each([
  ['a restart loop', {}, crash],
  ['a slow restart loop', {}, { ...crash, runsMs: 50_000 }],
  [
    'a job that keeps failing',
    { Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } } },
    crash,
  ],
])('%s keeps the time of its first failure, and its key for a mute', (_, spec, fate) => {
  const world = new World();
  world.fate = () => fate;
  world.create('web', spec);
  const since = world.now + fate.runsMs;
  world.run(13 * MINUTE);
  const seen = Array.from({ length: 120 }, () => {
    world.run(1_000);
    return problemsIn(world).map((problem) => problemRow(problem, unnumbered));
  });
  expect(new Set(seen.flat().map((row) => row.since))).toEqual(new Set([since]));
  expect(new Set(seen.flat().map((row) => row.key)).size).toBe(1);
});

test('a restart loop after a long healthy run has its own age', () => {
  const world = new World();
  world.fate = ({ restarts }) => (restarts === 5 ? { ...crash, runsMs: 20 * MINUTE } : crash);
  world.create('web');
  world.run(10 * MINUTE);
  const since = (world.tasks('web').at(-1)?.runningAt ?? 0) + 20 * MINUTE;
  world.run(20 * MINUTE);
  expect(problemsIn(world)).toMatchObject([{ kind: 'tasks-failing', since }]);
});

test('a paused update keeps its key for a mute while its task crashes', () => {
  const world = new World();
  world.fate = ({ specVersion }) => (specVersion === 1 ? forever : crash);
  world.create('web');
  world.run(MINUTE);
  world.update('web', { image: 'app:2' });
  world.run(MINUTE);
  const keys = Array.from({ length: 20 }, () => {
    world.run(1_000);
    const stopped = problemsIn(world).find(({ kind }) => kind === 'update-stopped');
    return stopped && problemRow(stopped, unnumbered).key;
  });
  expect([...new Set(keys)]).toEqual([expect.any(String)]);
});
