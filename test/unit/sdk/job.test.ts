import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { JobLog } from '../../../sdk/job-log.ts';
import type { Swarm } from '../../../sdk/mod.ts';
import { TestSwarm } from '../../../sdk/testing.ts';
import { until } from '../../support/engine.ts';

const ContainerSpec = { Image: 'app:1' };
const spec = { TaskTemplate: { ContainerSpec } };
let cluster: TestSwarm;
let swarm: Swarm;

beforeAll(async () => {
  cluster = await TestSwarm.start({ nodes: 2 });
  swarm = await cluster.connect({ name: 'app', allow: ['admin'] });
});
afterAll(() => cluster.close());

const running = (id: string) =>
  until(
    async () =>
      (await swarm.call('service.status', { id }).catch(() => undefined))?.Reason === 'in-progress',
    5_000,
    id,
  );

test('a client runs more jobs at once than it may have open requests, and they hold no virtual IP', async () => {
  await swarm.call('network.create', { spec: { Name: 'back' } });
  const onNetwork = { TaskTemplate: { ContainerSpec, Networks: [{ Target: 'back' }] } };
  const { ID } = await swarm.call('service.run', { spec: { ...onNetwork, Name: 'attached' } });
  const names = Array.from({ length: 70 }, (_, n) => `many-${n}`);
  const results = Promise.all(names.map((name) => swarm.runJob(name, { spec })));
  await running('many-69');
  await Promise.all(names.map((name) => cluster.completeJob(name, { logs: [name] })));
  expect((await results).map(({ logs }) => logs[0]?.text)).toEqual(names);
  expect((await swarm.service(ID).get()).Endpoint).not.toHaveProperty('VirtualIPs');
});

test.each([
  [10_001, 1, 10_000],
  [401, 10_000, 400],
])('of %i lines of %i characters the result has %i, and says so', async (count, length, kept) => {
  const result = swarm.runJob(`long-${count}`, { spec });
  await cluster.completeJob(`long-${count}`, { logs: Array(count).fill('x'.repeat(length)) });
  const { logs, logsComplete } = await result;
  expect([logs.length, logsComplete]).toEqual([kept, false]);
});

test('a client that may not read logs gets the outcome', async () => {
  const blind = await cluster.connect({ name: 'blind', allow: ['service.run'] });
  const [result] = await Promise.all([blind.runJob('blind', { spec }), cluster.failJob('blind')]);
  expect(result).toMatchObject({ outcome: 'failed', exitCode: 1, logsComplete: false });
});

test('an abort, a closed connection and a removal each end the wait', async () => {
  const other = await cluster.connect({ name: 'app', allow: ['admin'] });
  const stop = new AbortController();
  const ends = [
    swarm.runJob('left', { spec, signal: stop.signal }),
    other.runJob('left', { spec }),
    swarm.runJob('left', { spec }),
  ].map((call) => call.catch((error: unknown) => error));
  await running('left');
  stop.abort('enough');
  await other.close();
  await swarm.service('left').remove();
  expect(await Promise.all(ends)).toMatchObject([
    'enough',
    { code: 'Unavailable' },
    { code: 'NotFound' },
  ]);
});

test.each<object>([
  { timeoutMs: Number.NaN },
  { timeoutMs: -1 },
  { retainMs: 0 },
  { spec: {} },
  { spec: { ...spec, Labels: 5 } },
  { spec: { ...spec, Mode: { GlobalJob: {} } } },
  { spec: { ...spec, Labels: { 'natswarm.schedule': '@daily' } } },
  { spec: { ...spec, deep: JSON.parse('['.repeat(50) + ']'.repeat(50)) } },
  {
    spec: {
      TaskTemplate: { ContainerSpec: { ...ContainerSpec, Secrets: [{ SecretName: 'no' }] } },
    },
  },
])('the options %j are refused', async (options) => {
  await expect(swarm.runJob('bad', { spec, ...options })).rejects.toMatchObject({
    code: 'InvalidArgument',
  });
});

test('another service is not taken for a job', async () => {
  await swarm.request('service.create', { spec: { ...spec, Name: 'web' }, jobDigest: 'forged' });
  await expect(swarm.runJob('web', { spec })).rejects.toMatchObject({ code: 'AlreadyExists' });
  await expect(swarm.call('service.wait', { id: 'web', waitMs: 2 ** 50 })).rejects.toMatchObject({
    code: 'FailedPrecondition',
  });
});

test.each([
  ['no-answer', true],
  ['unreadable', false],
  ['gap', false],
] as const)('after a page with %s, logsComplete is %s', async (reason, logsComplete) => {
  const line = { time: '', stream: 'stdout', text: '', task: 't', node: 'n' } as const;
  const omitted = [{ reason, message: '' }];
  const log = new JobLog(async () => ({
    lines: [line],
    places: {},
    isMore: false,
    omitted: omitted.splice(0),
  }));
  expect(await log.finish(true, new AbortController().signal)).toMatchObject({ logsComplete });
});

test('the permission to run one job includes the wait for it', async () => {
  const narrow = await cluster.connect({ name: 'one-job', allow: ['service.run:only'] });
  const result = narrow.runJob('only', { spec });
  await cluster.completeJob('only');
  expect(await result).toMatchObject({ outcome: 'succeeded' });
});

test('a misspelled field gets a warning', async () => {
  const TaskTemplate = { ContainerSpec: { ...ContainerSpec, Envs: ['A=1'] } };
  expect(
    await swarm.request('service.run', { spec: { Name: 'typo', TaskTemplate } }),
  ).toMatchObject({
    Warnings: [expect.stringContaining('ContainerSpec.Envs')],
  });
});

test('a job with a computed timeout runs, and its removal is reported by name', async () => {
  const result = swarm.runJob('gone', { spec, timeoutMs: 60_000.5 }).catch(String);
  await running('gone');
  await swarm.service('gone').remove();
  expect(await result).toContain('job gone was removed');
});

test('a misspelled option gets a warning', async () => {
  const warnings: string[] = [];
  const onWarning = (line: string): unknown => warnings.push(line);
  const own = await cluster.connect({ name: 'typing', allow: ['services'], onWarning });
  const options = { spec, timeout: 1_000 };
  await Promise.all([own.runJob('option', options), cluster.completeJob('option')]);
  expect(warnings).toEqual(['job option: ignored unknown options: timeout']);
});
