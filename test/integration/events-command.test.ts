// `natswarm events` without credentials, and what it and `natswarm audit` say about releases and scheduled runs.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { builtEntry } from '../support/daemon.ts';
import { loadImages, run, SLEEP, until } from '../support/engine.ts';
import { type OneManager, startManager } from '../support/one-manager.ts';

let manager: OneManager;

beforeAll(async () => {
  manager = await startManager('events', {});
  await loadImages(manager.engine);
});
afterAll(() => manager?.stop());

async function printed(...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await manager.daemon.natswarm({}, ...args);
  expect([code, stderr]).toEqual([0, '']);
  return stdout;
}

const changesOf = async (kind: string, name: string): Promise<readonly string[]> =>
  (await printed('audit', '--json'))
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as Readonly<Record<'kind' | 'name' | 'change', string>>)
    .filter((entry) => entry.kind === kind && entry.name === name)
    .map(({ change }) => change);

const create = (name: string, ...words: readonly string[]): Promise<string> =>
  manager.daemon.mustDocker(
    'service',
    'create',
    '--detach',
    '--no-resolve-image',
    `--name=${name}`,
    ...words,
  );

test('audit says what each release did', async () => {
  const deploy = async (web: object, ...flags: readonly string[]): Promise<number> => {
    const file = join(manager.dir, 'compose.yaml');
    await writeFile(file, JSON.stringify({ services: { web: { image: SLEEP, ...web } } }));
    const words = [
      'deploy',
      'shop',
      '--file',
      file,
      '--resolve-image=never',
      '--timeout=60s',
      ...flags,
    ];
    return (await manager.daemon.natswarm({ timeoutMs: 180_000 }, ...words)).code;
  };
  expect(await deploy({})).toBe(0);
  expect(await deploy({ environment: { PASSWORD: 'hush4711' } })).toBe(0);
  expect(await deploy({ command: ['false'] }, '--rollback-on-failure')).toBe(1);
  expect(await changesOf('release', 'shop')).toEqual([
    'release 1 started',
    'release 1 succeeded',
    'release 2 started',
    'release 2 succeeded',
    'release 3 started',
    'release 3 rolling back: shop_web failed',
    'release 3 rolled back: shop_web failed',
  ]);
  const changes = await changesOf('service', 'shop_web');
  expect(changes).toContainEqual(expect.stringMatching(/^changed .*\bEnv\b/));
  expect(changes).not.toContain('updated');
  expect(await printed('audit')).not.toContain('hush4711');
});

test.each([
  ['good', 'true', 'task succeeded'],
  ['bad', 'exit 3', 'task failed with exit code 3'],
])('audit says what a run of the scheduled job %s did', async (name, script, outcome) => {
  const flags = ['--mode=replicated-job', '--restart-condition=none'];
  await create(
    name,
    ...flags,
    '--label=natswarm.schedule=*/3 * * * * *',
    SLEEP,
    'sh',
    '-c',
    script,
  );
  const hasEnded = async (): Promise<boolean> => (await changesOf('service', name)).length >= 3;
  await until(hasEnded, 20_000, 'the end of a run');
  await manager.daemon.mustDocker('service', 'rm', name);
  expect((await changesOf('service', name)).slice(1, 3)).toEqual(['run started', outcome]);
});

test('the socket gives the same events as the bus, from a time and after an ID', async () => {
  const dir = join(manager.dir, 'reader');
  await create('same', '--replicas=0', SLEEP);
  await printed('client', 'create', 'reader', dir, '--allow', 'read');
  const overBus = async (...flags: readonly string[]): Promise<string> =>
    (
      await run([
        ...manager.engine.enterNetwork,
        process.execPath,
        builtEntry,
        'events',
        dir,
        ...flags,
      ])
    ).stdout;
  const flags = ['--no-follow', '--kind=service,node,release'];
  const all = await printed('events', ...flags, '--since=1h', '--json');
  expect(all).toBe(await overBus(...flags, '--since=1h', '--json'));
  const { id } = JSON.parse(all.trim().split('\n').at(-2) ?? '') as { readonly id: string };
  const last = await printed('events', ...flags, `--after=${id}`);
  expect(last).toMatch(/^\S+ {2}service same created by node \S+\n$/);
  expect(last).toBe(await overBus(...flags, `--after=${id}`));
  expect(await manager.daemon.natswarm({}, 'events', dir)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('either DIR'),
  });
});

test('it follows new events only, each once, across a restart of the daemon', async () => {
  const { daemon } = manager;
  await create('earlier', '--replicas=0', SLEEP);
  const words = ['events', '--kind=service', `--host=unix://${daemon.socket}`];
  const child = spawn(process.execPath, [builtEntry, ...words]);
  const exited = once(child, 'exit');
  const seen = { stdout: '', stderr: '' };
  for (const name of ['stdout', 'stderr'] as const)
    child[name].on('data', (data: Buffer) => (seen[name] += data.toString()));
  try {
    // nothing else shows that it has begun
    let count = 0;
    const hasBegun = async (): Promise<boolean> => {
      await daemon.mustDocker(
        'service',
        'update',
        '--detach',
        `--label-add=n=${count++}`,
        'earlier',
      );
      return seen.stdout.includes('service earlier updated');
    };
    await until(hasBegun, 10_000, 'the first event');
    await daemon.signal('SIGTERM');
    await until(() => seen.stderr.includes('waiting for the manager'), 10_000, 'the warning');
    await daemon.start();
    await create('later', '--replicas=0', SLEEP);
    await until(() => seen.stdout.includes('service later created'), 10_000, 'the next event');
    expect(seen.stdout).not.toContain('earlier created');
    const lines = seen.stdout.split('\n');
    expect(new Set(lines).size).toBe(lines.length);
  } finally {
    child.kill();
    await exited;
  }
});
