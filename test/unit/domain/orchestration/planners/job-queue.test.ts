import { expect, test } from '@jest/globals';
import { limits } from '../../../../../domain/common/limits.ts';
import { jobEndOf } from '../../../../../domain/model/mode.ts';
import { hasFinalLogs } from '../../../../../domain/orchestration/planners/job-end.ts';
import { problems } from '../../../../../domain/monitoring/problems/problems.ts';
import { patchOf } from '../../../../../domain/store/changes.ts';
import { containerBody } from '../../../../../engine/docker-config.ts';
import { clusterOf, type World } from './world.ts';

const parameters = 'natswarm.job.parameters';
const concurrency = 'natswarm.job.concurrency';
const timeout = 'natswarm.job.timeout';
const ContainerSpec = { Image: 'app:1', Env: ['FILE=default', 'NODE={{.Node.Hostname}}'] };

function withTemplate(labels = {}, task = {}, world = clusterOf(3), more = {}): World {
  const spec = {
    Name: 'render',
    Labels: { [parameters]: 'FILE, QUALITY', [concurrency]: '1', ...labels },
    Mode: { ReplicatedJob: {} },
    TaskTemplate: { ContainerSpec, ...task },
    ...more,
  };
  world.send('service.create', { spec, registryAuth: 'login' }, { newId: () => 'render' });
  return world;
}

/** The key is the job's name and ID too. */
function dispatch(world: World, key: string, env = {}): void {
  const body = { template: 'render', name: key, key, jobDigest: 'digest', env };
  world.send('service.dispatch', body, { newId: () => key });
}

function relabel(world: World, id: string, labels: object): void {
  const { spec, meta } = world.service(id);
  const Labels = JSON.parse(JSON.stringify({ ...spec.Labels, ...labels }));
  world.send('service.update', { id, version: meta.version, spec: { ...spec, Labels } });
}

const endOf = (world: World, id: string) => jobEndOf(world.service(id));
const running = (world: World): string[] =>
  [...world.store.list('task')]
    .filter(({ status }) => status.state === 'running')
    .map(({ serviceId }) => serviceId);

test('a template does not run, expire or raise a problem, whatever updates it', () => {
  const world = withTemplate({ [timeout]: '1s', 'natswarm.job.retain': '1s' });
  world.request('render', { image: 'app:2' });
  world.run(10_000);
  world.request('render', {}, 'previous');
  world.run(7_200_000);
  expect([world.tasks('render'), endOf(world, 'render')]).toEqual([[], undefined]);
  expect(JSON.stringify(problems({ view: world.store }, world.now))).not.toContain('render');
});

test('jobs start in order, each with a full deadline, also under a new leader and without their template', () => {
  const world = withTemplate({ [concurrency]: '2', [timeout]: '1m' });
  world.cut = () => 1;
  world.fate = () => ({ runsMs: 50_000, ends: 'complete' });
  const keys = ['e', 'd', 'c', 'b', 'a'];
  for (const key of keys) dispatch(world, key);
  world.run(25_000);
  expect(running(world)).toEqual(['e', 'd']);
  world.send('service.remove', { id: 'render' });
  world.changeLeader();
  world.run(50_000);
  expect(running(world)).toEqual(['c', 'b']);
  world.run(100_000);
  expect(keys.map((key) => endOf(world, key)?.outcome)).toEqual(keys.map(() => 'succeeded'));
});

test('a queued job keeps the spec of its dispatch, and follows a new concurrency', () => {
  const world = withTemplate();
  for (const key of ['a', 'b']) dispatch(world, key);
  world.request('render', { image: 'app:2' });
  relabel(world, 'render', { [concurrency]: '3' });
  dispatch(world, 'c');
  world.run(1_000);
  expect(['b', 'c'].map((id) => world.tasks(id)[0]?.spec.ContainerSpec)).toMatchObject([
    { Image: 'app:1', PullOptions: { RegistryAuth: 'login' } },
    { Image: 'app:2' },
  ]);
});

test('a cancelled job frees its place when it has stopped, and a queued one never starts', () => {
  const world = withTemplate();
  for (const key of ['a', 'b', 'c']) dispatch(world, key);
  world.run(1_000);
  for (const id of ['a', 'b']) world.send('service.cancel', { id });
  for (const id of ['a', 'b', 'c']) world.plan(id);
  expect(world.tasks('c')).toEqual([]);
  world.run(1_000);
  expect([running(world), world.tasks('b')]).toEqual([['c'], []]);
  expect([endOf(world, 'a'), endOf(world, 'b')]).toMatchObject([
    { outcome: 'failed', isCancelled: true },
    { outcome: 'not-started', isCancelled: true },
  ]);
  expect(hasFinalLogs(world.store, world.service('b'))).toBe(true);
});

test('cancelling frees the place of a job on a dead node, despite a long grace period', () => {
  const world = withTemplate({ 'natswarm.outage.grace': '2h' });
  for (const key of ['a', 'b']) dispatch(world, key);
  world.run(1_000);
  world.lose(world.tasks('a')[0]!.nodeId);
  world.run(600_000);
  expect(world.tasks('b')).toEqual([]);
  world.send('service.cancel', { id: 'a' });
  world.run(1_000);
  expect(running(world)).toContain('b');
});

test('a job whose task has just completed stays a success when it is cancelled', () => {
  const world = withTemplate();
  dispatch(world, 'a');
  world.run(1_000);
  world.report(world.tasks('a')[0]!, 'complete');
  world.send('service.cancel', { id: 'a' });
  world.run(1_000);
  expect(endOf(world, 'a')?.outcome).toBe('succeeded');
});

test.each([
  [undefined, 1],
  [{ Condition: 'any' }, 1],
  [{ Condition: 'on-failure' }, 1],
  [{ Condition: 'none', MaxAttempts: 2 }, 1],
  [{ MaxAttempts: 2 }, 3],
])('with the restart policy %j, a failing job runs %i times', (RestartPolicy, runs) => {
  const world = withTemplate({}, { RestartPolicy });
  world.fate = () => ({ runsMs: 100, ends: 'failed' });
  dispatch(world, 'a');
  world.run(600_000);
  expect([endOf(world, 'a')?.outcome, world.tasks('a').length]).toEqual(['failed', runs]);
});

test.each([
  ['a template', '{{.Node.ID}}'],
  ['quotes', '"}}{{.Service.Labels}}{{" \\ ` {{{ -}}'],
  ['line breaks and other scripts', '{{\n\r\t\b\u007f\u2028\ufeffü😀 A=b'],
  ['nothing', ''],
  ['the most characters that need escapes', '{{'.padEnd(limits.jobValuesBytesMax, '\u0001')],
])('a value with %s reaches the container unchanged', (_, FILE) => {
  const world = withTemplate();
  dispatch(world, 'a', { FILE });
  world.run(1_000);
  const node = { Hostname: 'host', Platform: { Architecture: 'amd64', OS: 'linux' } };
  expect(containerBody(world.tasks('a')[0]!, node).Env).toEqual(['NODE=host', `FILE=${FILE}`]);
});

test('the cause names a failed health check, but not its output', () => {
  const world = withTemplate();
  dispatch(world, 'a');
  world.run(1_000);
  const status = {
    state: 'failed',
    message: '',
    err: 'private',
    reason: 'unhealthy',
    at: 0,
  } as const;
  world.apply([patchOf('task', world.tasks('a')[0]!.id, { status })]);
  world.plan('a');
  expect(endOf(world, 'a')?.cause).toBe('failed (unhealthy); see "docker service ps --no-trunc a"');
});

test('half of a surrogate pair is refused, because no node could expand it', () => {
  expect(() => dispatch(withTemplate(), 'a', { FILE: '{{\ud800' })).toThrow('valid Unicode');
});

test('a dispatched job accepts a new deadline, but no update that would run it again', () => {
  const world = withTemplate();
  dispatch(world, 'a');
  world.run(1_000);
  expect(() => world.request('a', { image: 'app:2' })).toThrow('only these labels');
  expect(() => relabel(world, 'a', { 'natswarm.job.retain': undefined })).toThrow(
    'needs the label',
  );
  relabel(world, 'a', { [timeout]: '5s' });
  world.run(5_000);
  expect([endOf(world, 'a')?.outcome, world.tasks('a').length]).toEqual(['timed-out', 1]);
});

test('unfinished and retained jobs have limits, at which callers can still attach', () => {
  const world = withTemplate();
  const full = expect.objectContaining({ code: 'ResourceExhausted', reason: 'too-many-jobs' });
  for (let count = 0; count < limits.templateJobsMax;) {
    for (let i = 0; i < limits.unfinishedJobsMax; i++) dispatch(world, `job-${count++}`);
    expect(() => dispatch(world, 'more')).toThrow(full);
    const jobs = [...world.store.where('service', 'unfinished', 'render')];
    world.apply(
      jobs.map((job) =>
        patchOf('service', job.id, { dispatch: { ...job.dispatch!, stage: 'finished' } }),
      ),
    );
  }
  expect(() => dispatch(world, 'more')).toThrow(full);
  expect(() => dispatch(world, 'job-0')).not.toThrow();
});

const sidecar = { ContainerSpec: { Image: 'app:1', Labels: { 'natswarm.sidecar-of': 'render' } } };

test.each([
  [{ 'natswarm.client.allow': 'read' }, {}, 'not supported for job templates'],
  [{ 'natswarm.schedule': '@daily' }, {}, 'not supported for job templates'],
  [{ 'natswarm.http.host': 'example.com' }, {}, 'not supported for jobs'],
  [{}, { TaskTemplate: sidecar }, 'not supported for job templates'],
  [{}, { Mode: { Replicated: {} } }, 'mode replicated-job'],
  [{}, { Mode: { ReplicatedJob: { TotalCompletions: 3 } } }, 'must be equal'],
  [{}, { EndpointSpec: { Ports: [{ TargetPort: 80 }] } }, 'cannot publish'],
  [{}, { Labels: { [concurrency]: '2' } }, 'needs the label'],
  [{ [parameters]: 'FILE=a' }, {}, 'names of variables'],
  [{ [parameters]: 'A,'.repeat(65) }, {}, 'names of variables'],
  [{ [concurrency]: '0' }, {}, 'from 1 to'],
  [{ [concurrency]: '9'.repeat(400) }, {}, 'from 1 to'],
])('an invalid template is refused: %#', (labels, more, text) => {
  expect(() => withTemplate(labels, {}, clusterOf(1), more)).toThrow(text);
});

test.each([
  { Labels: { 'natswarm.start-after': 'render' } },
  { Labels: { 'natswarm.update.before': 'render' } },
  { TaskTemplate: sidecar },
])('nothing may depend on a template, whichever is created first: %j', (fields) => {
  const spec = { Name: 'web', TaskTemplate: { ContainerSpec }, ...fields };
  expect(() => withTemplate().send('service.create', { spec })).toThrow('cannot depend on');
  const world = clusterOf(1);
  world.send('service.create', { spec });
  expect(() => withTemplate({}, {}, world)).toThrow('cannot depend on');
});
