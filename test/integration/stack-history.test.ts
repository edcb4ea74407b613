// `natswarm release` and the SDK's releases, with a real engine. The tests build on each other.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout } from 'node:timers/promises';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import * as v from 'valibot';
import { definitionOf } from '../../domain/interface/operations/mod.ts';
import type { StackHistory } from '../../sdk/mod.ts';
import { Programs } from '../support/bus-clients.ts';
import { builtEntry } from '../support/daemon.ts';
import { loadImages, run, SLEEP, until } from '../support/engine.ts';
import { type OneManager, startManager } from '../support/one-manager.ts';
import { releasedProgram } from '../support/released-program.ts';
import { said } from '../support/swarm-hosts.ts';
import { range } from '../support/tier.ts';

let manager: OneManager;
let programs: Programs;
let runDir: string;

beforeAll(async () => {
  runDir = await mkdtemp('/dev/shm/natswarm-');
  manager = await startManager('history', { netns: '', runDir });
  programs = new Programs(manager);
  await loadImages(manager.engine);
});
afterAll(async () => {
  await programs?.close();
  await manager?.stop();
  await rm(runDir, { recursive: true, force: true });
});

const natswarm = (...args: string[]) => manager.daemon.natswarm({}, ...args);
async function history(): Promise<StackHistory> {
  const { body } = await manager.daemon.api('GET', '/natswarm/releases?stack=shop');
  return (body as [StackHistory])[0];
}
const outcomes = async (): Promise<string> =>
  (await history()).Releases.map(({ Number, Outcome }) => `${Number} ${Outcome}`).join();

let files = 0;
/** The arguments of a deploy of `web` with these fields. */
async function deployOf(fields: object, more: object = {}): Promise<readonly string[]> {
  const file = join(manager.dir, `compose-${++files}.yaml`);
  const web = { image: SLEEP, stop_grace_period: '0s', network_mode: 'host', ...fields };
  await writeFile(file, JSON.stringify({ services: { web }, ...more }));
  return [
    'deploy',
    `--host=unix://${manager.daemon.socket}`,
    '--resolve-image=never',
    '-f',
    file,
    'shop',
  ];
}
const withValue = (VALUE: string, fields: object = {}) =>
  deployOf({ environment: { VALUE }, ...fields });
const value = async (): Promise<string> =>
  manager.daemon.mustDocker('exec', 'shop_web.1', 'sh', '-c', 'echo $VALUE');

test('a stack of 60a07b41 is recorded by the next deploy, and can be restored', async () => {
  const earlier = [process.execPath, releasedProgram('60a07b41', manager.dir)];
  expect(await run([...earlier, ...(await withValue('hunter1'))])).toMatchObject({ code: 0 });
  for (const _ of range(0, 2))
    expect(await natswarm(...(await withValue('hunter2')))).toMatchObject({ code: 0, stderr: '' });
  expect(await outcomes()).toBe('2 succeeded,1 recorded');
  const shown = [
    await natswarm('release', 'diff', 'shop', '1', '2'),
    await natswarm('release', 'rollback', 'shop', '--dry-run'),
    await natswarm('release', 'rollback', 'shop'),
  ].map(said);
  expect(shown).toEqual(
    Array(3).fill(expect.stringMatching(/~ service shop_web\n.*Env.VALUE changes/)),
  );
  const listed = (await natswarm('release', 'ls', 'shop', '--format=json')).stdout;
  expect(JSON.parse(listed)).toMatchObject([
    { Drift: [], Releases: [3, 2, 1].map((number) => ({ Number: number })) },
  ]);
  expect(shown.join() + listed).not.toContain('hunter');
  expect([await value(), await outcomes()]).toEqual([
    'hunter1',
    '3 succeeded,2 succeeded,1 recorded',
  ]);
}, 120_000);

test('a change by the docker CLI is drift', async () => {
  expect((await history()).Drift).toEqual([]);
  await manager.daemon.mustDocker('service', 'scale', '--detach', 'shop_web=2');
  expect(said(await natswarm('release', 'ls'))).toMatch(
    /Drift from release 3.*\n {2}~ service shop_web/,
  );
  expect(said(await natswarm('release', 'diff', 'shop'))).toContain('Replicas: 1 → 2');
});

test('a deploy whose client is killed is rolled back, and the next one waits for that', async () => {
  const args = [...(await withValue('bad', { entrypoint: ['false'] })), '--rollback-on-failure'];
  const env = { ...process.env, NATSWARM_AUTHOR: 'ci-job' };
  const child = spawn(process.execPath, [builtEntry, ...args], { env, stdio: 'ignore' });
  await until(async () => (await outcomes()).startsWith('4 '), 20_000, 'the release');
  child.kill('SIGKILL');
  await once(child, 'close');
  expect(
    await manager.daemon.natswarm({ timeoutMs: 120_000 }, ...(await withValue('next'))),
  ).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('waiting for release 4 by ci-job'),
  });
  expect([await value(), await outcomes()]).toEqual([
    'next',
    expect.stringMatching(/^5 succeeded,4 rolled-back/),
  ]);
}, 180_000);

test('a canceled deploy that cannot succeed blocks its fix for a minute, and the rollback reaches a change by the docker CLI', async () => {
  const nowhere = { deploy: { placement: { constraints: ['node.labels.absent==1'] } } };
  await manager.daemon.mustDocker(
    'service',
    'update',
    '--quiet',
    '--env-add=VALUE=byhand',
    'shop_web',
  );
  const child = spawn(process.execPath, [builtEntry, ...(await withValue('stuck', nowhere))]);
  let output = '';
  child.stdout.on('data', (data: Buffer) => (output += data.toString()));
  await until(() => output.includes('shop_web: '), 20_000, 'its progress');
  child.kill('SIGKILL');
  await once(child, 'close');
  const crashing = await withValue('bad', {
    entrypoint: ['sh', '-c', 'echo broken $$VALUE; exit 1'],
  });
  let isDeploying = true;
  const deploying = manager.daemon
    .natswarm({ timeoutMs: 120_000 }, ...crashing, '--timeout=15s')
    .finally(() => (isDeploying = false));
  // somebody who only watches does not keep the killed deploy's turn
  await until(
    async () => {
      await manager.daemon.natswarm({}, 'release', 'ls', 'shop');
      await Promise.race([deploying, setTimeout(8_000)]);
      return !isDeploying;
    },
    120_000,
    'the next deploy',
  );
  const failed = await deploying;
  expect(failed.stderr).toMatch(/ {2}broken bad\n[^]*"natswarm release rollback shop"/);
  expect(await outcomes()).toMatch(/^8 failed,7 replaced,6 recorded/);
  expect(await natswarm('release', 'rollback', 'shop')).toMatchObject({ code: 0 });
  expect(await value()).toBe('byhand');
}, 240_000);

test('a rollback to an image that is gone changes nothing', async () => {
  const { engine } = manager;
  await engine.mustDocker('commit', await engine.mustDocker('create', SLEEP), 'gone:1');
  for (const fields of [{ image: 'gone:1', scale: 0 }, {}])
    expect(await natswarm(...(await deployOf(fields)))).toMatchObject({ code: 0 });
  await engine.mustDocker('rmi', '--force', 'gone:1');
  const before = await outcomes();
  expect(await natswarm('release', 'rollback', 'shop')).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/image gone:1 is on no node.*nothing was changed/),
  });
  expect(await outcomes()).toBe(before);
}, 120_000);

test('a rollback only warns if the image of a job template is gone', async () => {
  const { engine } = manager;
  await engine.mustDocker('commit', await engine.mustDocker('create', SLEEP), 'gone:2');
  const deploy = { mode: 'replicated-job', labels: { 'natswarm.job.parameters': '' } };
  for (const image of ['gone:2', SLEEP]) {
    const services = { render: { image, deploy, network_mode: 'host' } };
    const args = (await deployOf({}, { services })).with(-1, 'queue');
    expect(await natswarm(...args)).toMatchObject({ code: 0 });
  }
  await engine.mustDocker('rmi', '--force', 'gone:2');
  const rollback = await natswarm('release', 'rollback', 'queue');
  expect(rollback).toMatchObject({ code: 0 });
  expect(said(rollback)).toMatch(/image gone:2 is on no node.*jobs of queue_render may not start/);
  await manager.daemon.mustDocker('stack', 'rm', 'queue');
}, 120_000);

test('a stack that is too large for a release still deploys', async () => {
  await writeFile(join(manager.dir, 'large'), 'x'.repeat(1_000_000));
  const configs = Object.fromEntries(range(0, 4).map((n) => [`c${n}`, { file: './large' }]));
  expect(
    await natswarm(...(await deployOf({ configs: Object.keys(configs) }, { configs }))),
  ).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('too large for a release'),
  });
}, 120_000);

test('a program submits releases and receives their events; readers only read', async () => {
  const [admin, reader] = [
    await programs.letIn('ci', 'release.submit', 'release.wait', 'release.rollback', 'read'),
    await programs.letIn('viewer', 'read'),
  ];
  const { index } = await reader.list('service');
  const stack = admin.stack('blog');
  const services = (n: number) => [
    {
      spec: {
        Name: 'blog_web',
        TaskTemplate: { ContainerSpec: { Image: SLEEP, Env: [`N=${n}`], StopGracePeriod: 0 } },
      },
    },
  ];
  const author = 'a\u001b[2J\nb'.repeat(999);
  await stack.deploy({ services: services(1), author, detach: true });
  await stack.deploy({ services: services(2) });
  const responses = {
    'release.get': await stack.rollback(),
    'release.list': await reader.call('release.list', {}),
    'release.diff': await reader.stack('blog').diff(1, 2),
    'release.check': await admin.call('release.check', { id: 'blog', services: services(3) }),
    'release.rollback': await admin.call('release.rollback', { id: 'blog', dryRun: true }),
  } as const;
  for (const [name, response] of Object.entries(responses))
    v.parse(definitionOf(name as keyof typeof responses).response, response);
  expect((await stack.history())?.Releases).toMatchObject([
    { Number: 3, Restores: 1, Sender: 'client ci' },
    { Author: 'client ci' },
    { Author: expect.stringMatching(/^\P{Cc}{1,400}$/u) },
  ]);
  const types: string[] = [];
  for await (const { type } of reader.events({ after: index, isFollowing: false }))
    if (type.startsWith('natswarm.release.')) types.push(type.slice('natswarm.release.'.length));
  expect(types).toEqual(Array(3).fill(['running', 'succeeded']).flat());
  const limited = await programs.letIn('limited', 'services', 'stack:blog');
  for (const refused of [
    reader.stack('blog').rollback(),
    reader.call('release.check', { id: 'blog', services: services(3) }),
    limited.stack('blog').deploy({ services: services(3) }),
  ].map((one) => one.catch((error: unknown) => error)))
    expect(await refused).toMatchObject({ code: 'PermissionDenied' });
  const forged = [{ ...services(3)[0], rollback: 'previous' }];
  await expect(
    admin.request('release.submit', { id: 'blog', services: forged }),
  ).rejects.toMatchObject({ code: 'InvalidArgument' });
}, 120_000);
