// A template's queue through broken nodes, full networks and lost builds, and the problem that reports them.

import { describe, expect, test } from '@jest/globals';
import { AlertTracker } from '../../../../../domain/monitoring/alerts/tracker.ts';
import { limits } from '../../../../../domain/common/limits.ts';
import type { Alert } from '../../../../../domain/model/alerting.ts';
import type { Task } from '../../../../../domain/model/objects.ts';
import { problems } from '../../../../../domain/monitoring/problems/problems.ts';
import { rebootLabels } from '../../../../../domain/spec/labels/reboot.ts';
import { patchOf } from '../../../../../domain/store/changes.ts';
import { range } from '../../../../support/tier.ts';
import { advanceFetches, usualRegistry } from '../../releases/fetches.ts';
import { Builds } from './builds.ts';
import {
  dispatch,
  four,
  minute,
  outcomesOf,
  refused,
  succeeded,
  withTemplate,
  works,
} from './template-jobs.ts';
import { clusterOf, forever, replicas, specOf, type World } from './world.ts';

const problemsOf = ({ store, now }: World): readonly string[] =>
  problems({ view: store }, now)
    .filter(({ kind }) => kind === 'jobs-blocked')
    .map(({ name, what, why }) => `${name} ${what}. ${why}`);

/** Returns a function that lets time pass, and returns the titles of the open alerts. */
function alertsIn(world: World): (ms: number) => readonly string[] {
  const tracker = new AlertTracker();
  let open: readonly Alert[] = [];
  return (ms) => {
    for (let left = ms; left > 0; left -= 10_000) {
      world.run(10_000);
      const { store, now } = world;
      open = tracker.next(store, problems({ view: store }, now), open, now, false);
    }
    return open.map(({ title }) => title);
  };
}

test('a job has its template and key as labels, which neither its template nor an update can change', () => {
  const world = withTemplate({ 'natswarm.job.key': 'forged' });
  const body = { template: 'render', name: 'job', key: '7\u001b[2J', jobDigest: 'digest', env: {} };
  const { id } = world.send('service.dispatch', body);
  expect(world.service(id).spec.Labels).toMatchObject({
    'natswarm.job.template': 'render',
    'natswarm.job.key': '7\ufffd[2J',
  });
  const Labels = { ...world.service(id).spec.Labels, 'natswarm.job.key': '8' };
  expect(() => world.request(id, { Labels })).toThrow('only these labels can change');
});

describe('a node that cannot create containers', () => {
  const broken = (world: World): World => {
    world.fate = ({ nodeId }) => (nodeId === 'n2' ? refused : works);
    return world;
  };
  const spread = { Placement: { Preferences: [{ Spread: { SpreadDescriptor: 'node.id' } }] } };

  test.each([
    ['by default', {}, {}],
    ['with a spread preference', {}, spread],
    ['with the placement pack', { 'natswarm.placement': 'pack' }, {}],
    ['while the other nodes are full', {}, { Resources: { Reservations: { NanoCPUs: 8e9 } } }],
  ])('fails at most 4 of 60 jobs %s', (_, labels, task) => {
    const world = broken(withTemplate({ ...four, ...labels }, task));
    const jobs = dispatch(world, 60);
    world.run(20 * minute);
    expect(succeeded(world, jobs)).toBeGreaterThanOrEqual(56);
  });

  test('fails none with max_attempts, also under a new leader', () => {
    const world = broken(withTemplate(four, { RestartPolicy: { MaxAttempts: 3 } }));
    const jobs = dispatch(world, 60);
    world.run(minute);
    const failures = (): number => [...world.store.tasksOfNode('n2')].length;
    const before = failures();
    world.changeLeader();
    world.run(3 * minute);
    expect([succeeded(world, jobs), failures()]).toEqual([60, before]);
  });

  test('is tried less and less often, and gets its share again after its repair', () => {
    const world = broken(withTemplate({ 'natswarm.job.retain': '1d' }));
    for (const nodeId of ['n1', 'n3'])
      world.create(nodeId, { task: { Placement: { Constraints: [`node.id==${nodeId}`] } } });
    const fate = world.fate;
    world.fate = (task) => (task.run === undefined ? forever : fate(task));
    const hourly = (): readonly string[] =>
      range(0, 10).flatMap(() => {
        world.run(6 * minute);
        return dispatch(world, 1);
      });
    const lost = (jobs: readonly string[]): number =>
      outcomesOf(world, jobs).filter((outcome) => outcome === 'not-started').length;
    expect([lost(hourly()), lost(hourly())]).toEqual([5, 1]);
    world.fate = (task) => (task.run === undefined ? forever : works);
    hourly();
    const nodes = hourly().flatMap((id) => world.tasks(id).map(({ nodeId }) => nodeId));
    expect(new Set(nodes)).toEqual(new Set(['n2']));
  });

  test('still gets the jobs that fit nowhere else', () => {
    const world = broken(withTemplate(four, { Placement: { Constraints: ['node.id==n2'] } }));
    dispatch(world, 1);
    world.run(1_000);
    world.fate = () => works;
    const jobs = dispatch(world, 4);
    world.run(11_000);
    expect(succeeded(world, jobs)).toBe(4);
  });
});

test('jobs that fail on bad input penalize no node, and are no problem', () => {
  const world = withTemplate(four);
  world.fate = ({ nodeId }) => (nodeId === 'n2' ? { runsMs: 1, ends: 'failed' } : works);
  dispatch(world, 30);
  world.run(minute);
  expect(problemsOf(world)).toEqual([]);
  world.fate = () => forever;
  const jobs = dispatch(world, 3);
  world.run(minute);
  expect(new Set(jobs.map((id) => world.tasks(id)[0]?.nodeId)).size).toBe(3);
});

describe('300 jobs without a concurrency', () => {
  const Networks = [{ Target: 'back' }];
  const running = (world: World, id?: string): number =>
    [...world.store.list('task')].filter(
      ({ status, serviceId, run }) =>
        status.state === 'running' && (id ? serviceId === id : run !== undefined),
    ).length;
  function onNetwork(subnet: string, api: number | undefined): World {
    const world = clusterOf(3);
    const IPAM = { Config: [{ Subnet: subnet }] };
    world.send('network.create', { spec: { Name: 'back', Driver: 'overlay', IPAM } });
    const spec = specOf('api', { ...replicas(api ?? 0), task: { Networks } });
    if (api !== undefined) world.send('service.create', { spec }, { newId: () => 'api' });
    withTemplate({}, { Networks }, world);
    world.fate = ({ run }) => (run ? { runsMs: 20 * minute, ends: 'complete' } : forever);
    world.run(1_000);
    return world;
  }

  test('leave the API its addresses for a restart and for scaling, and raise no problem', () => {
    const world = onNetwork('10.1.0.0/24', 2);
    const jobs = dispatch(world, 300);
    world.run(2 * minute);
    expect([running(world), problemsOf(world)]).toEqual([186, []]);
    expect(world.tasks(jobs[299]!)[0]?.status.err).toContain('reserved for its services');
    world.changeLeader();
    for (const task of world.tasks('api')) world.report(task, 'failed');
    world.run(10_000);
    expect(running(world, 'api')).toBe(2);
    world.request('api', replicas(40));
    world.run(10_000);
    expect(running(world, 'api')).toBe(40);
    world.run(40 * minute);
    expect(succeeded(world, jobs)).toBe(300);
  });

  describe('leave one task to a job', () => {
    const migrate = (Labels = {}): object => ({
      Name: 'shop_migrate',
      Labels,
      Mode: { ReplicatedJob: { MaxConcurrent: 3, TotalCompletions: 3 } },
      TaskTemplate: { ContainerSpec: { Image: 'app:1' }, Networks },
    });
    function crowded(): World {
      const world = onNetwork('10.1.0.0/27', 2);
      dispatch(world, 40);
      world.run(1_000);
      return world;
    }
    const migrations = (world: World): number => {
      world.run(1_000);
      return running(world, world.store.serviceByName('shop_migrate')?.id);
    };

    test.each(['natswarm.update.before', 'natswarm.start-after'])(
      'as soon as %s names it, also under a new leader',
      (label) => {
        const world = crowded();
        world.send('service.create', { spec: migrate() });
        expect(migrations(world)).toBe(0);
        world.request('api', { Labels: { [label]: 'shop_migrate' } });
        expect(migrations(world)).toBe(1);
        world.changeLeader();
        expect(migrations(world)).toBe(1);
      },
    );

    test('that an unfinished release lists', () => {
      const world = crowded();
      world.send('release.submit', { id: 'shop', services: [{ spec: migrate() }] });
      advanceFetches(world, usualRegistry);
      expect(migrations(world)).toBe(1);
    });
  });

  test.each([
    ['all addresses of a network without services', '10.1.0.0/27', undefined, 28],
    ['one address of a network that has no more', '10.1.0.0/29', 2, 1],
  ])('get %s', (_, subnet, api, count) => {
    const world = onNetwork(subnet, api);
    dispatch(world, 40);
    world.run(1_000);
    expect(running(world)).toBe(count);
  });
});

describe('a pruned build', () => {
  function pruned(labels = {}, task = {}) {
    const world = clusterOf(3);
    const builds = new Builds(world);
    withTemplate({ 'natswarm.job.concurrency': '2', ...labels }, task, world, [builds.build('n1')]);
    const starts: string[] = [];
    world.onReport = ({ serviceId, spec }, state) => {
      const build = Number(spec.ContainerSpec.LocalImages?.[0]?.key);
      if (state === 'running') starts.push(`${serviceId} ${build}`);
    };
    const redeploy = (): void => {
      const { spec, meta } = world.service('render');
      const TaskTemplate = { ...spec.TaskTemplate, ForceUpdate: spec.TaskTemplate.ForceUpdate + 1 };
      const body = { id: 'render', version: meta.version, spec: { ...spec, TaskTemplate } };
      world.send('service.update', { ...body, images: [builds.build('n1')] });
    };
    return { world, builds, starts, redeploy };
  }

  test('is searched for less often among 200 builds, so that their checks cost no more than those of 15', async () => {
    const { world, builds } = pruned();
    expect(await builds.check()).toBe(world.now + 30_000);
    const { spec } = world.service('render');
    for (const n of range(1, 200)) {
      const body = { spec: { ...spec, Name: `render-${n}` }, images: [builds.build('n1')] };
      world.send('service.create', body);
    }
    expect(await builds.check()).toBe(world.now + 400_000);
  });

  test('raises an alert before any job needs it, until the next deploy', async () => {
    const { world, builds, redeploy } = pruned();
    const alerts = alertsIn(world);
    await builds.check();
    await builds.check();
    expect([builds.asked, alerts(2 * minute)]).toEqual([['n1', 'n2', 'n3', 'n1'], []]);
    builds.prune('n1');
    await builds.check();
    expect(alerts(minute + 10_000)).toEqual(['render cannot start its jobs']);
    expect(problemsOf(world)).toEqual([expect.stringContaining('Deploy its stack again')]);
    redeploy();
    expect(alerts(minute)).toEqual([]);
  });

  test.each([1, Number.POSITIVE_INFINITY])(
    'is replaced in waiting jobs, each with a full deadline (%d changes per plan)',
    async (cut) => {
      const { world, builds, starts, redeploy } = pruned({ 'natswarm.job.timeout': '1m' });
      builds.prune('n1');
      const jobs = dispatch(world, 4);
      world.run(55_000);
      world.stopMs = () => 3_000;
      world.cut = ({ changes }) => Math.min(changes.length, cut);
      redeploy();
      await builds.check();
      world.run(minute);
      expect(succeeded(world, jobs)).toBe(4);
      expect(starts).toEqual(jobs.map((id) => `${id} 2`));
      expect(jobs.map((id) => world.tasks(id).length)).toEqual([1, 1, 1, 1]);
    },
  );

  test.each([
    ['is silent', new Error('timeout')],
    ['refuses the request', { ok: false, error: { code: 'InvalidArgument', message: '' } }],
    ['sends nonsense', { ok: true, hasBuild: 'no' }],
    ['is down', undefined],
  ])('is neither reported nor replaced while a node %s', async (_, response) => {
    const { world, builds, starts, redeploy } = pruned();
    builds.prune('n1');
    if (response) builds.responses.set('n3', response);
    else world.lose('n3');
    await builds.check();
    expect(problemsOf(world)).toEqual([]);
    dispatch(world, 1);
    redeploy();
    await builds.check();
    world.run(minute);
    const text = response ? 'no available node offers' : 'Start or remove n3';
    expect([starts, problemsOf(world)]).toEqual([[], [expect.stringContaining(text)]]);
  });

  test('stays in the queued jobs while any node has it', async () => {
    const { world, builds, starts, redeploy } = pruned();
    const jobs = dispatch(world, 4);
    world.run(1_000);
    builds.prune('n1');
    redeploy();
    await builds.check();
    world.run(minute);
    expect(starts).toEqual(jobs.map((id) => `${id} 1`));
  });

  test('is not replaced in a job that has run, and waits for its retry', async () => {
    const { world, builds, starts, redeploy } = pruned({}, { RestartPolicy: { MaxAttempts: 3 } });
    const [job = ''] = dispatch(world, 1);
    world.run(1_000);
    builds.prune('n1', 'n2', 'n3');
    world.report(world.tasks(job)[0] as Task, 'failed');
    world.run(1_000);
    redeploy();
    await builds.check();
    world.run(minute);
    expect(starts).toEqual([`${job} 1`]);
  });

  test('does not run a job again whose start is reported late', async () => {
    const { world, builds, starts, redeploy } = pruned();
    builds.prune('n1');
    const [job = ''] = dispatch(world, 1);
    world.run(1_000);
    redeploy();
    await builds.check();
    world.plan(job);
    const container = { id: 'c', pid: 0, exitCode: 143 };
    const status = { state: 'shutdown', at: world.now, message: '', container } as const;
    world.apply([patchOf('task', world.tasks(job)[0]?.id ?? '', { status })]);
    world.run(minute);
    expect([starts, outcomesOf(world, [job])]).toEqual([[], ['lost']]);
  });
});

describe('the problem of a template', () => {
  test('is one for all jobs that cannot start, outlasts their retention, and ends with a start', () => {
    const world = withTemplate({ ...four, 'natswarm.job.retain': '1s' });
    const alerts = alertsIn(world);
    world.fate = () => refused;
    dispatch(world, 20);
    expect(alerts(120 * minute)).toEqual(['render cannot start its jobs']);
    world.request('render', {});
    expect(problemsOf(world)).toEqual([expect.stringMatching(/could not start on n\d/)]);
    world.fate = () => forever;
    dispatch(world, 1);
    expect(alerts(minute)).toEqual([]);
  });

  test('stays open while the explanation of a waiting job changes', () => {
    const world = withTemplate(four, { Resources: { Reservations: { NanoCPUs: 9e9 } } });
    dispatch(world, 1);
    world.run(2 * minute);
    world.lose('n3');
    world.run(1_000);
    expect(problemsOf(world)).toHaveLength(1);
  });

  test('follows a missed deadline only while no node could run the next job', () => {
    const task = {
      Resources: { Reservations: { NanoCPUs: 8e9 } },
      Placement: { Constraints: ['node.id==n1'] },
    };
    const world = withTemplate({ 'natswarm.job.timeout': '20s' }, task);
    world.fate = () => forever;
    const Mode = { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } };
    world.create('other', { Mode, task });
    world.run(1_000);
    const jobs = dispatch(world, 1);
    world.run(minute);
    expect([outcomesOf(world, jobs), problemsOf(world)]).toEqual([['not-started'], []]);
    world.node('n1', { spec: { Availability: 'pause' } });
    expect(problemsOf(world)).toEqual([expect.stringContaining('not available for new tasks')]);
    world.node('n1', { spec: { Availability: 'active' } });
    expect(problemsOf(world)).toEqual([]);
  });

  test('ends with a new version, whatever the jobs of the old one do', () => {
    const world = withTemplate({ 'natswarm.job.concurrency': '1' });
    world.fate = () => refused;
    dispatch(world, 1);
    world.run(1_000);
    expect(problemsOf(world)).toHaveLength(1);
    dispatch(world, 1);
    world.request('render', { image: 'app:2' });
    world.run(minute);
    expect(problemsOf(world)).toEqual([]);
  });

  test.each([
    [{ Placement: { Constraints: ['node.labels.gpu==1'] } }, 'a node with node.labels.gpu==1'],
    [{ Resources: { Reservations: { NanoCPUs: 9e9 } } }, 'a node with 9 CPUs free'],
  ])('names what its jobs wait for, even while other jobs run: %j', (task, text) => {
    const world = withTemplate(four, task);
    world.fate = () => forever;
    world.create('other', { Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } } });
    dispatch(world, 10);
    world.run(2 * minute);
    expect(problemsOf(world)).toEqual([expect.stringContaining(text)]);
  });

  test('is not raised by jobs that wait for the resources of other jobs, or for a reboot', () => {
    const task = {
      Resources: { Reservations: { NanoCPUs: 8e9 } },
      Placement: { Constraints: ['node.id==n1'] },
    };
    const world = withTemplate(four, task);
    const alerts = alertsIn(world);
    world.fate = () => forever;
    dispatch(world, 10);
    expect(alerts(30 * minute)).toEqual([]);
    const Labels = { [rebootLabels.availability]: 'active' };
    world.node('n1', { spec: { Availability: 'pause', Labels } });
    expect(alerts(12 * minute)).toEqual([]);
  });

  test('is raised by a full queue', () => {
    const world = withTemplate(four);
    const [first] = dispatch(world, limits.unfinishedJobsMax);
    expect(problemsOf(world)).toEqual([expect.stringContaining('has a full queue')]);
    world.send('service.remove', { id: first });
    expect(problemsOf(world)).toEqual([]);
  });
});
