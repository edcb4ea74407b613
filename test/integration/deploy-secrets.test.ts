// What deploys and their dry runs do with the values of secrets, with a real engine. The tests build on each other.

import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { Programs } from '../support/bus-clients.ts';
import { builtEntry } from '../support/daemon.ts';
import { type CommandResult, loadImages, run, SLEEP } from '../support/engine.ts';
import { type OneManager, startManager } from '../support/one-manager.ts';
import { releasedProgram } from '../support/released-program.ts';
import { range } from '../support/tier.ts';

let manager: OneManager;
let programs: Programs;
let runDir: string;

beforeAll(async () => {
  runDir = await mkdtemp('/dev/shm/natswarm-');
  manager = await startManager('deploy-secrets', { netns: '', runDir });
  programs = new Programs(manager);
  await loadImages(manager.engine);
});
afterAll(async () => {
  await programs?.close();
  await manager?.stop();
  await rm(runDir, { recursive: true, force: true });
});

/** Runs a command, and requires that its output has no value of a secret. All values begin with `hush`. */
async function natswarm(
  args: readonly string[],
  { entry = builtEntry, env = {} } = {},
): Promise<CommandResult> {
  const host = `--host=unix://${manager.daemon.socket}`;
  const result = await run([process.execPath, entry, ...args, host], { env, timeoutMs: 90_000 });
  expect(result.stdout + result.stderr).not.toMatch(/hush|aHVzaC/);
  return result;
}

interface Project {
  readonly stack?: string;
  readonly entry?: string;
  readonly web?: object;
  readonly rest?: object;
}

const pathOf = (name: string): string => join(manager.dir, name);

/** Deploys a project whose secret `key` has this value, in a file and in the variable `KEY`. */
async function deploy(value: string, project: Project = {}, ...flags: string[]) {
  const { stack = 'shop', entry = builtEntry } = project;
  const fields = { image: SLEEP, stop_grace_period: '0s', network_mode: 'host', secrets: ['key'] };
  const web = { ...fields, deploy: { update_config: { monitor: '1s' } }, ...project.web };
  const content = { services: { web }, secrets: { key: { file: './key' } }, ...project.rest };
  await writeFile(pathOf('compose.yaml'), JSON.stringify(content));
  await writeFile(pathOf('key'), value);
  const args = ['deploy', '--resolve-image=never', '-f', pathOf('compose.yaml'), ...flags, stack];
  return natswarm(args, { entry, env: { KEY: value } });
}
const dryRun = (value: string, project?: Project) => deploy(value, project, '--dry-run');

async function rotate(value: string, stack = 'shop'): Promise<void> {
  await writeFile(pathOf('new'), value);
  const result = await natswarm(['secret', 'update', `${stack}_key`, pathOf('new')]);
  expect(result).toMatchObject({ code: 0 });
}

const mounted = (stack = 'shop'): Promise<string> =>
  manager.daemon.mustDocker('exec', `${stack}_web.1`, 'cat', '/run/secrets/key');

const nothing = { code: 0, stdout: 'Nothing would change.\n' };
const keeps = { code: 0, stderr: expect.stringMatching(/secret \w+_key keeps its current value/) };
const isSilent = { code: 0, stderr: expect.not.stringContaining('keeps its current value') };

test('a dry run reports a changed secret and a changed argument without their values', async () => {
  expect(await deploy('hush-1')).toMatchObject(isSilent);
  expect(await dryRun('hush-1')).toMatchObject({ ...nothing, ...isSilent });
  const changed = await dryRun('hush-leaked');
  expect([changed.code, ...changed.stdout.trim().split('\n')]).toEqual([
    2,
    '~ secret shop_key: new content; the tasks that use it are replaced',
    '~ service shop_web: its tasks are replaced',
    '    TaskTemplate.ContainerSpec.Secrets.shop_key: another version',
  ]);
  expect(await dryRun('hush-1', { web: { command: ['--password', 'hush'] } })).toMatchObject({
    code: 2,
    stdout: expect.stringContaining('TaskTemplate.ContainerSpec.Args is new'),
  });
  expect(await mounted()).toBe('hush-1');
  expect(await deploy('hush-leaked')).toMatchObject(isSilent);
  expect(await mounted()).toBe('hush-leaked');
}, 120_000);

test('a deploy keeps the value of secret update, from a file or a variable and with the last release’s CLI', async () => {
  await rotate('hush-fresh');
  const ofVariable = { rest: { secrets: { key: { environment: 'KEY' } } } };
  for (const project of [{}, ofVariable]) {
    expect(await dryRun('hush-leaked', project)).toMatchObject({ ...nothing, ...keeps });
    expect(await deploy('hush-leaked', project)).toMatchObject(keeps);
  }
  const entry = releasedProgram('a0ca1ec2', manager.dir);
  expect(await deploy('hush-leaked', { entry })).toMatchObject(keeps);
  expect(await mounted()).toBe('hush-fresh');
}, 120_000);

test('a client that may only check a release cannot test a guess', async () => {
  const guess = async (client: string, right: string) => {
    const swarm = await programs.letIn(client, right);
    const services = [
      { spec: { Name: 'shop_x', TaskTemplate: { ContainerSpec: { Image: SLEEP } } } },
    ];
    const secrets = [{ Name: 'shop_key', Data: btoa('hush-fresh') }];
    return (await swarm.call('release.check', { id: 'shop', services, secrets })).Secrets;
  };
  expect(await guess('reviewer', 'release.check')).toEqual({});
  expect(await guess('ci', 'release.submit')).toEqual({ shop_key: 'unchanged' });
});

test('secret update restores the old value, as the warning advises', async () => {
  await rotate('hush-leaked');
  expect(await deploy('hush-leaked')).toMatchObject(isSilent);
  expect(await mounted()).toBe('hush-leaked');
}, 120_000);

test('natswarm plan predicts that docker stack deploy refuses every value but the current one', async () => {
  const web = { image: SLEEP, secrets: ['key'], deploy: { replicas: 0 } };
  const content = { services: { web }, secrets: { key: { file: pathOf('key') } } };
  await writeFile(pathOf('stack.json'), JSON.stringify(content));
  const args = ['--resolve-image=never', '-c', pathOf('stack.json'), 'plain'];
  await writeFile(pathOf('key'), 'hush-leaked');
  await manager.daemon.mustDocker('stack', 'deploy', '--detach', ...args);
  await rotate('hush-fresh', 'plain');
  for (const [value, code] of [
    ['hush-leaked', 1],
    ['hush-other', 1],
    ['hush-fresh', 0],
  ] as const) {
    await writeFile(pathOf('key'), value);
    expect(await natswarm(['plan', ...args])).toMatchObject({
      code,
      stdout: expect.stringMatching(
        code ? /^! secret plain_key: content is immutable/ : /^Nothing/,
      ),
      stderr: '',
    });
    expect(await manager.daemon.docker('stack', 'deploy', '--detach', ...args)).toMatchObject({
      code,
    });
  }
}, 120_000);

test('a stack that is too large for a release follows the same rules, and its dry run reports the secret as unknown', async () => {
  await writeFile(pathOf('large'), 'x'.repeat(1_000_000));
  const configs = Object.fromEntries(range(0, 4).map((n) => [`c${n}`, { file: './large' }]));
  const large = { stack: 'large', web: { configs: Object.keys(configs) }, rest: { configs } };
  for (const value of ['hush-1', 'hush-leaked'])
    expect(await deploy(value, large)).toMatchObject(isSilent);
  await rotate('hush-fresh', 'large');
  expect(await dryRun('hush-other', large)).toMatchObject({
    code: 2,
    stdout: '? secret large_key: unknown whether its content would change\n',
  });
  expect(await deploy('hush-leaked', large)).toMatchObject(keeps);
  expect(await mounted('large')).toBe('hush-fresh');
  expect(await deploy('hush-1', large)).toMatchObject(isSilent);
  expect(await mounted('large')).toBe('hush-1');
}, 180_000);

test('a dry run reports a secret as unknown if the manager has the last release', async () => {
  await programs.close();
  const entry = releasedProgram('a0ca1ec2', runDir);
  await manager.stop();
  manager = await startManager('deploy-secrets', { netns: '', runDir: join(runDir, 'old'), entry });
  await loadImages(manager.engine);
  const idle = { web: { deploy: { replicas: 0 } } };
  expect(await deploy('hush-1', idle, '--detach')).toMatchObject(isSilent);
  expect(await dryRun('hush-2', idle)).toMatchObject({
    code: 2,
    stdout: '? secret shop_key: unknown whether its content would change\n',
  });
}, 120_000);
