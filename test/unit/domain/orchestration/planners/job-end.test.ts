import { expect, test } from '@jest/globals';
import { schedules } from '../../../../../actors/manager/leader/reconcile/schedules.ts';
import { endStatus } from '../../../../../actors/agent/task-status.ts';
import { jobEndOf } from '../../../../../domain/model/mode.ts';
import { hasFinalLogs } from '../../../../../domain/orchestration/planners/job-end.ts';
import { problems } from '../../../../../domain/monitoring/problems/problems.ts';
import {
  type Restored,
  restoredState,
} from '../../../../../domain/volumes/recovery/restored-state.ts';
import { clusterDefaults } from '../../../../../domain/spec/cluster.ts';
import { servicesOf } from '../../../../../domain/releases/content.ts';
import { statusReportOf } from '../../../../../domain/releases/status-report.ts';
import { patchOf } from '../../../../../domain/store/changes.ts';
import { clusterOf, type World } from './world.ts';

const timeout = 'natswarm.job.timeout';
const retain = 'natswarm.job.retain';
const stack = { 'com.docker.stack.namespace': 'shop' };

function start(Labels = {}, task = {}, jobDigest = 'digest', world = clusterOf(3)): World {
  const TaskTemplate = { ContainerSpec: { Image: 'app:1' }, ...task };
  const spec = { Name: 'job', Labels, Mode: { ReplicatedJob: {} }, TaskTemplate };
  world.send('service.create', { spec, jobDigest }, { newId: () => 'job' });
  return world;
}
const endOf = (world: World) => jobEndOf(world.service('job'));
const taskOf = (world: World) => world.tasks('job')[0]!;

test('the outcome stays when a lost node returns with a complete task, under a new leader and without history', () => {
  const world = start();
  const spec = { ...clusterDefaults, Orchestration: { TaskHistoryRetentionLimit: 0 } };
  world.apply([patchOf('cluster', 'c', { spec })]);
  world.run(1_000);
  const { nodeId } = taskOf(world);
  world.lose(nodeId);
  world.run(600_000);
  const end = endOf(world);
  expect(end).toMatchObject({ outcome: 'lost', cause: `node ${nodeId} is down` });
  expect(hasFinalLogs(world.store, world.service('job'))).toBe(false);
  world.changeLeader();
  world.back(nodeId);
  world.report(taskOf(world), 'complete');
  world.run(60_000);
  expect([endOf(world), world.tasks('job').length]).toEqual([end, 1]);
});

test('a preempted job does not run again', () => {
  const world = start();
  world.run(1_000);
  world.apply([patchOf('task', taskOf(world).id, { displaced: true })]);
  world.run(60_000);
  expect([endOf(world)?.outcome, world.tasks('job').length]).toEqual(['lost', 1]);
});

test('a job whose pruned first attempt has run does not count as not started', () => {
  const world = start({}, { RestartPolicy: { MaxAttempts: 1 } });
  world.run(1_000);
  const first = taskOf(world);
  const spec = { ...world.store.node(first.nodeId)!.spec, Availability: 'drain' as const };
  world.apply([patchOf('node', first.nodeId, { spec })]);
  world.plan('job');
  world.report(world.store.task(first.id)!, 'shutdown');
  const status = { state: 'rejected', message: '', err: 'No such image', at: world.now } as const;
  for (let round = 0; round < 8; round++) {
    world.plan('job');
    for (const {
      id,
      status: { state },
    } of world.tasks('job'))
      if (id !== first.id && state !== 'rejected')
        world.apply([patchOf('task', id, { nodeId: 'n3', status })]);
    world.plan('job');
  }
  world.run(60_000);
  expect([world.store.task(first.id), endOf(world)?.outcome]).toEqual([undefined, 'failed']);
});

test.each(['digest', ''])(
  'a restored swarm does not repeat a job that was running, with the digest "%s"',
  (digest) => {
    const world = start({ [timeout]: '10m' }, {}, digest);
    world.run(1_000);
    const now = world.now + 86_400_000;
    const restored = { now, restore: { asOf: world.now, volumes: [] } } as unknown as Restored;
    expect(restoredState(world.store, restored).service[0]?.jobEnd).toMatchObject({
      outcome: 'lost',
      at: now,
    });
  },
);

test('a one-off job is no part of its stack’s releases', () => {
  expect(servicesOf(start(stack).store, 'shop')).toEqual([]);
  expect(servicesOf(start(stack, {}, '').store, 'shop')).toHaveLength(1);
});

test.each([
  ['failed', 3, { exit: { container: { id: 'c', pid: 0, exitCode: 3 } }, failure: undefined }],
  [
    'not-started',
    undefined,
    { exit: undefined, failure: `starting container failed: ${'\u001b[2J\n'.repeat(5_000)}` },
  ],
  ['failed', undefined, { exit: undefined, failure: 'its container was removed' }],
])('a task that was never reported as running is %s', (outcome, exitCode, how) => {
  const world = start();
  world.plan('job');
  const last = endStatus({ state: 'starting', message: 'starting' }, { ...how, stopped: false })!;
  world.apply([patchOf('task', taskOf(world).id, { nodeId: 'n1', status: { ...last, at: 0 } })]);
  world.plan('job');
  expect([endOf(world)?.outcome, endOf(world)?.exitCode]).toEqual([outcome, exitCode]);
  expect(endOf(world)?.cause).toMatch(/^\P{Cc}{1,1000}$/u);
});

test('a job fails after the retries that its spec asks for, without a problem, and is removed an hour later', () => {
  const world = start({}, { RestartPolicy: { MaxAttempts: 2 } });
  world.fate = () => ({ runsMs: 100, ends: 'failed' });
  world.run(3_600_000);
  expect([endOf(world)?.outcome, world.tasks('job').length]).toEqual(['failed', 3]);
  expect(JSON.stringify(problems({ view: world.store }, world.now))).not.toContain('job-failed');
  world.run(60_000);
  expect([world.store.service('job'), world.tasks('job')]).toEqual([undefined, []]);
});

test('a job that no node can run has not started at its deadline', () => {
  const world = start({ [timeout]: '1m' }, { Placement: { Constraints: ['node.id==none'] } });
  world.run(60_000);
  expect(endOf(world)?.outcome).toBe('not-started');
  expect(endOf(world)?.cause).toContain('no suitable node');
});

test("a stack's job fails at its deadline despite its restart policy, stays, and runs again after an update", () => {
  const world = start({ [timeout]: '1m', ...stack }, {}, '');
  world.cut = () => 1;
  world.run(59_999);
  expect(endOf(world)).toBeUndefined();
  world.run(7_200_000);
  expect(world.tasks('job').map(({ status }) => status.state)).toEqual(['shutdown']);
  expect(statusReportOf(world.store, world.service('job'), world.now)).toMatchObject({
    Reason: 'failed',
  });
  expect(JSON.stringify(problems({ view: world.store }, world.now))).toContain('within 60 s');
  world.fate = () => ({ runsMs: 50_000, ends: 'complete' });
  world.request('job', { image: 'app:2' });
  world.run(60_000);
  expect(endOf(world)?.outcome).toBe('succeeded');
});

test('each scheduled run has its own deadline', () => {
  const world = start({ [timeout]: '10s', 'natswarm.schedule': '* * * * *' }, {}, '');
  for (const run of [2, 3]) {
    world.apply(schedules.plan(world.store, 'job', world.ctx()).changes);
    const at = world.service('job').nextRunAt! + 10_000;
    world.run(at - world.now);
    expect(endOf(world)).toMatchObject({ outcome: 'timed-out', run, at });
  }
});

test.each([
  [{ [timeout]: '0' }, 'must be a duration'],
  [{ [timeout]: `${'9'.repeat(400)}d` }, 'must be a duration'],
  [{ [retain]: '-1h' }, 'must be a duration'],
  [{ [retain]: '1h', ...stack }, 'belongs to a stack'],
  [{ [retain]: '1h', 'natswarm.schedule': '@daily' }, 'end its schedule'],
])('invalid labels are refused: %#', (labels, text) => {
  expect(() => start(labels, {}, '')).toThrow(text);
});

test('a job has failed if its daemon stopped before reporting the start, and then finds the exit', () => {
  const world = start();
  world.plan('job');
  const exit = { container: { id: 'c', pid: 0, exitCode: 3 } };
  const last = endStatus(
    { state: 'preparing', message: '' },
    { exit, failure: undefined, stopped: false },
  )!;
  world.apply([patchOf('task', taskOf(world).id, { nodeId: 'n1', status: { ...last, at: 0 } })]);
  world.plan('job');
  expect(endOf(world)).toMatchObject({ outcome: 'failed', exitCode: 3 });
});

function addLabel(world: World, label: string, value: string): void {
  const { spec, meta } = world.service('job');
  const Labels = { ...spec.Labels, [label]: value };
  world.send('service.update', { id: 'job', version: meta.version, spec: { ...spec, Labels } });
}

test.each(
  [timeout, retain, 'natswarm.outage.grace'].flatMap(
    (label) =>
      [
        [label, 'digest', 'complete'],
        [label, 'digest', 'failed'],
        [label, '', 'complete'],
      ] as const,
  ),
)(
  'a new %s does not repeat a job with the digest "%s", while it runs or after it is %s',
  (label, digest, ends) => {
    const world = start({ [retain]: '1h' }, {}, digest);
    world.fate = () => ({ runsMs: 15_000, ends });
    for (const value of ['2h', '3h', '4h']) {
      world.run(10_000);
      addLabel(world, label, value);
    }
    world.run(60_000);
    expect([endOf(world)?.run, world.tasks('job').map(({ status }) => status.state)]).toEqual([
      1,
      [ends],
    ]);
  },
);

test('a new deadline counts from the start of the run, and a new retention from its end', () => {
  const world = start({ [timeout]: '1m' });
  const at = world.now + 120_000;
  world.run(50_000);
  for (const _repeat of [1, 2]) addLabel(world, timeout, '2m');
  world.run(100_000);
  expect(endOf(world)).toMatchObject({ outcome: 'timed-out', at });
  addLabel(world, retain, '40s');
  world.run(10_000);
  expect(world.store.service('job')).toBeUndefined();
});

test.each([0, 3_600e9])(
  'a new label gives a job no more attempts, with the window %i',
  (Window) => {
    const world = start({}, { RestartPolicy: { MaxAttempts: 2, Window } });
    world.fate = () => ({ runsMs: 100, ends: 'failed' });
    let runs = 0;
    world.onReport = (_, state) => (runs += Number(state === 'failed'));
    for (let hours = 2; hours < 30; hours++) {
      world.run(1_000);
      addLabel(world, retain, `${hours}h`);
    }
    expect([endOf(world)?.outcome, runs]).toEqual(['failed', 3]);
  },
);
