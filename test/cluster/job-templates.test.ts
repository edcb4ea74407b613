// A stack with a job template, through natswarm's commands and Docker's. Each container records its start in a shared directory.

import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import type { ApiService } from '../../domain/model/docker-api.ts';
import { type JobResult, Swarm } from '../../sdk/mod.ts';
import { letIn } from '../support/bus-clients.ts';
import { SLEEP, until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import * as cluster from '../support/swarm-hosts.ts';

let hosts: Hosts;
let manager: Host;
let swarm: Swarm;

const shared = (name = ''): string => join(hosts.dir, 'files', name);
const project = (name: string): string => join(manager.dir, 'shop', name);
const startsOf = (key: string): number =>
  existsSync(shared(`${key}.starts`)) ? readFileSync(shared(`${key}.starts`)).length : 0;
const untilStarted = (key: string) => until(() => startsOf(key) > 0, 20_000, `job ${key}`);
const held = (key: string): string => `until [ -e /files/${key}.go ]; do sleep 1; done`;
const release = (key: string): Promise<void> => writeFile(shared(`${key}.go`), '');
const outputOf = ({ outcome, logs }: JobResult): string =>
  [outcome, ...logs.map(({ text }) => text)].join(' ');
const dispatch = (key: string, script: string): Promise<string> =>
  swarm
    .dispatch('shop_render', { key, env: { SCRIPT: `echo >>/files/${key}.starts; ${script}` } })
    .then(outputOf, String);

const labels = { 'natswarm.job.parameters': 'SCRIPT, QUALITY', 'natswarm.job.concurrency': 1 };
const api = { image: SLEEP, stop_grace_period: '0s' };
const render = (more: object = {}): object => ({
  build: './render',
  command: ['sh', '-c', 'eval "$$SCRIPT"'],
  secrets: ['storage_key'],
  networks: ['jobs'],
  volumes: [`${shared()}:/files`],
  stop_grace_period: '0s',
  deploy: { mode: 'replicated-job', labels, placement: { constraints: ['node.role==worker'] } },
  ...more,
});
const readKey = 'cat /run/secrets/storage_key';

async function natswarm(...args: string[]): Promise<string> {
  const result = await manager.daemon.natswarm({}, ...args);
  return `${cluster.said(result)}\nexit ${result.code}`;
}

async function composeFile(services: object): Promise<string> {
  const used = {
    secrets: { storage_key: { file: './key' } },
    networks: { jobs: {} },
    volumes: { data: {} },
  };
  await writeFile(
    project('compose.yaml'),
    JSON.stringify({ services, ...('render' in services && used) }),
  );
  return project('compose.yaml');
}

const deploy = async (services: object, ...flags: string[]): Promise<string> =>
  natswarm('deploy', '-f', await composeFile(services), ...flags);

async function jobOf(key: string): Promise<ApiService | undefined> {
  const { body } = await manager.daemon.api('GET', '/v1.51/services');
  return (body as ApiService[]).find(({ JobStatus }) => JobStatus?.Dispatch?.Key === key);
}

beforeAll(async () => {
  hosts = await startHosts(2);
  manager = hosts.host(1);
  await hosts.connectMachine(`nst${randomBytes(4).toString('hex')}`);
  await hosts.loadImage();
  await hosts.startDaemons();
  await cluster.swarmOfManagers([manager]);
  await cluster.join(hosts.host(2), manager, 'worker');
  swarm = await Swarm.connect(await letIn(manager.daemon.socket, hosts.dir, 'program', 'admin'));
  await mkdir(shared());
  await mkdir(project('render'), { recursive: true });
  await writeFile(project('render/Dockerfile'), `FROM ${SLEEP}\nENV BUILD=built`);
  await writeFile(project('key'), 'key1');
});
afterAll(async () => {
  await swarm?.close();
  await hosts?.down();
});

test('a dependency on a template is refused before anything changes', async () => {
  const output = await deploy({ render: render(), api: { ...api, depends_on: ['render'] } });
  expect(output).toMatch(/api cannot depend on render[^]*exit 1$/);
  expect(await cluster.serviceNames(manager)).toEqual([]);
});

test('a deploy does not run its templates, and an unchanged one changes nothing', async () => {
  const bare = {
    ...api,
    deploy: { mode: 'replicated-job', labels: { 'natswarm.job.parameters': '' } },
  };
  const services = { render: render(), bare, api };
  expect(await deploy(services)).toMatch(/shop_render: job template[^]*exit 0$/);
  expect(await deploy(services, '--dry-run')).toMatch(/Nothing would change[^]*exit 0$/);
  expect(await deploy(services)).toContain('Unchanged service shop_render');
  expect((await swarm.stack('shop').history())?.Releases).toHaveLength(1);
  expect(await manager.mustDocker('service', 'ps', '-q', 'shop_render', 'shop_bare')).toBe('');
  expect(await swarm.request('service.status', { id: 'shop_bare' })).toMatchObject({
    IsTemplate: true,
  });
});

test('the built image survives a cleanup and runs on another node, without retries', async () => {
  expect(await natswarm('image', 'prune', '--force')).toMatch(/exit 0$/);
  expect(await dispatch('first', `echo $BUILD; ${readKey}; exit 3`)).toBe('failed built key1');
  expect(startsOf('first')).toBe(1);
});

test('deploys, pruning and rollbacks leave retained, running and queued jobs alone', async () => {
  const running = dispatch('running', `${held('running')}; ${readKey}`);
  const queued = dispatch('queued', readKey);
  await untilStarted('running');
  await writeFile(project('key'), 'key2');
  expect(await deploy({ render: render(), api }, '--prune')).toMatch(/exit 0$/);
  const later = dispatch('later', readKey);
  await until(async () => (await jobOf('later')) !== undefined, 10_000, 'the dispatch');

  const plan = await deploy({ api }, '--prune', '--dry-run');
  expect(plan.match(/^- .*/gm)).toEqual(['- service shop_render']);
  expect(await deploy({ api }, '--prune')).toMatch(/exit 0$/);
  expect(await dispatch('refused', 'true')).toContain('not found');
  expect(await natswarm('release', 'rollback', 'shop', '1')).toMatch(/exit 0$/);
  expect(['first', 'running', 'queued'].map(startsOf)).toEqual([1, 1, 0]);
  expect(await jobOf('first')).toBeDefined();

  await release('running');
  expect(await Promise.all([running, queued, later, dispatch('restored', readKey)])).toEqual(
    ['key1', 'key1', 'key2', 'key1'].map((key) => `succeeded ${key}`),
  );
});

test.each(['dispatched', 'one-off'])(
  'the docker CLI changes the labels of a %s job without running it again',
  async (key) => {
    // The lists are unsorted, because the CLI sorts some of them.
    const ContainerSpec = {
      Image: SLEEP,
      Args: ['sh', '-c', `echo >>/files/${key}.starts; ${held(key)}`],
      Env: ['B=1', 'A=2'],
      Mounts: [
        { Type: 'bind' as const, Source: shared(), Target: '/files' },
        { Type: 'tmpfs' as const, Target: '/scratch' },
      ],
      Groups: ['20', '10'],
      DNSConfig: { Search: ['b.test', 'a.test'] },
      Sysctls: { 'net.core.somaxconn': '200' },
      Secrets: [{ SecretName: 'shop_storage_key' }],
      Hosts: ['10.9.0.2 b', '10.9.0.1 a'],
      CapabilityDrop: ['NET_RAW', 'CHOWN'],
      Ulimits: ['nproc', 'nofile'].map((Name) => ({ Name, Soft: 1_000, Hard: 1_000 })),
    };
    const result =
      key === 'dispatched'
        ? dispatch(key, held(key))
        : swarm.runJob(key, { spec: { TaskTemplate: { ContainerSpec } } }).then(outputOf, String);
    await untilStarted(key);
    const name = (await jobOf(key))?.Spec.Name ?? key;
    const addLabel = (label: string): Promise<string> =>
      manager.mustDocker('service', 'update', '--detach', `--label-add=natswarm.${label}`, name);
    try {
      for (const label of ['job.retain=2h', 'job.timeout=1h', 'outage.grace=5m'])
        await addLabel(label);
    } finally {
      await release(key);
    }
    expect(await result).toBe('succeeded');
    await addLabel('job.retain=1s');
    await until(
      async () => !(await cluster.serviceNames(manager)).includes(name),
      10_000,
      'its expiry',
    );
    expect(startsOf(key)).toBe(1);
  },
);

test('a volume’s move stops the running job for good, and the queued one follows the data', async () => {
  const volumes = [`${shared()}:/files`, 'data:/data'];
  const stateful = render({ volumes, deploy: { mode: 'replicated-job', labels } });
  expect(await deploy({ render: stateful, api })).toMatch(/exit 0$/);
  expect(await dispatch('writer', 'echo written >/data/file')).toBe('succeeded');
  const stopped = dispatch('stopped', held('stopped'));
  const reader = dispatch('reader', 'cat /data/file');
  await untilStarted('stopped');
  const nodeOf = async (key: string): Promise<string> =>
    manager.mustDocker('service', 'ps', '--format={{.Node}}', String((await jobOf(key))?.ID));
  const target = hosts.host((await nodeOf('writer')) === manager.name ? 2 : 1).name;
  expect(await natswarm('volume', 'move', 'shop_data', '--to', target)).toMatch(/exit 0$/);
  expect([await stopped, await reader]).toEqual(['lost', 'succeeded written']);
  expect(await nodeOf('reader')).toBe(target);
  expect(['writer', 'stopped', 'reader'].map(startsOf)).toEqual([1, 1, 1]);
});

test('docker stack deploy does not wait for a template, and its --prune and stack rm remove jobs', async () => {
  const file = await composeFile({ render: render({ build: undefined, image: SLEEP }) });
  const flags = ['--detach=false', '--resolve-image=never', '--prune'];
  await manager.mustDocker('stack', 'deploy', ...flags, '-c', file, 'shop');
  expect(await cluster.serviceNames(manager)).toEqual(['shop_render']);
  const removed = dispatch('removed', held('removed'));
  await untilStarted('removed');
  await manager.mustDocker('stack', 'rm', 'shop');
  expect(await removed).toContain('was removed');
  expect(await cluster.serviceNames(manager)).toEqual([]);
});

test('the SDK deploys a stack that has only a template', async () => {
  const spec = {
    Name: 'tools_render',
    Labels: { 'natswarm.job.parameters': '' },
    Mode: { ReplicatedJob: {} },
    TaskTemplate: { ContainerSpec: { Image: SLEEP } },
  };
  const { Outcome } = await swarm.stack('tools').deploy({ services: [{ spec }] });
  expect([Outcome, await manager.mustDocker('service', 'ps', '-q', spec.Name)]).toEqual([
    'succeeded',
    '',
  ]);
});
