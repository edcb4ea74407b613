// `natswarm plan` with the real docker CLI: what it tells is what the deploy then does.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Daemon, startDaemon } from '../support/daemon.ts';
import {
  type CommandResult,
  type Engine,
  loadImages,
  SLEEP,
  startEngine,
} from '../support/engine.ts';

let dir: string;
let engine: Engine;
let daemon: Daemon;

const stack = (): string => join(dir, 'stack.json');
const options = () => ['--resolve-image', 'never', '--compose-file', stack()];
const plan = (...args: string[]): Promise<CommandResult> =>
  daemon.natswarm({}, 'plan', ...args, ...options(), 'shop');
const deploy = (): Promise<string> =>
  daemon.mustDocker('stack', 'deploy', '--detach', ...options(), 'shop');
const write = (file: object): Promise<void> => writeFile(stack(), JSON.stringify(file));

const service = (more: object = {}) => ({
  image: SLEEP,
  deploy: { replicas: 0 },
  environment: { PASSWORD: 'hush' },
  ...more,
});
const files = (content: string) => ({
  configs: { settings: { file: join(dir, content) } },
  secrets: { key: { file: join(dir, 'a') } },
});
const before = () => ({
  ...files('a'),
  services: {
    web: service({ configs: ['settings'], secrets: ['key'], ports: ['8080:80'] }),
    api: service(),
    old: service(),
  },
});

beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), 'natswarm-plan-test-'));
  for (const name of ['a', 'b']) await writeFile(join(dir, name), name);
  engine = await startEngine({ name: 'plan' });
  await loadImages(engine);
  daemon = await startDaemon(engine, { netns: '' });
  await daemon.mustDocker('swarm', 'init', '--advertise-addr', '127.0.0.1');
});
afterAll(async () => {
  await daemon?.stop();
  await engine?.stop();
  await rm(dir, { recursive: true, force: true });
});

test('a stack that is not there: all of it is new, and nothing is made', async () => {
  await write(before());
  expect(await plan()).toMatchObject({
    code: 2,
    stderr: '',
    stdout: [
      '+ config shop_settings',
      '+ network shop_default',
      '+ secret shop_key',
      `+ service shop_api: ${SLEEP}`,
      `+ service shop_old: ${SLEEP}`,
      `+ service shop_web: ${SLEEP}`,
      '',
    ].join('\n'),
  });
  for (const kind of ['service', 'secret', 'config'])
    expect(await daemon.mustDocker(kind, 'ls', '--quiet')).toBe('');
});

test('what is deployed changes nothing; then each change with what it does to the tasks', async () => {
  await write(before());
  await deploy();
  expect(await plan()).toEqual({ code: 0, stdout: 'Nothing would change.\n', stderr: '' });
  const { web } = before().services;
  await write({
    ...files('a'),
    services: {
      web: { ...web, environment: { PASSWORD: 'hush2' } },
      api: service({ deploy: { replicas: 2, labels: { owner: 'us' } } }),
    },
  });
  const told = await plan('--prune');
  expect(told).toMatchObject({ code: 2, stderr: '' });
  expect(told.stdout.trim().split('\n')).toEqual([
    '~ service shop_api: its tasks keep running',
    '    Labels.owner is new',
    '    Mode.Replicated.Replicas: 0 → 2',
    '- service shop_old',
    '~ service shop_web: its tasks are replaced',
    '    TaskTemplate.ContainerSpec.Env.PASSWORD changes',
  ]);
});

test('what a deploy would be refused is told before', async () => {
  await write({ ...before(), ...files('b') });
  const content = await plan();
  expect(content).toMatchObject({ code: 1 });
  expect(content.stdout).toContain('! config shop_settings: content is immutable');
  await write({
    services: { web: service({ deploy: { resources: { limits: { cpus: '0.0000001' } } } }) },
  });
  expect(await plan()).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('! service shop_web: '),
  });
  await write({ services: { web: { imag: 'x' } } });
  expect(await plan()).toMatchObject({ code: 1, stderr: expect.stringContaining('imag') });
});
