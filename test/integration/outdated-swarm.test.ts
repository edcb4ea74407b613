// Today's CLI and SDK with a swarm of 0.4, then of the last release, then of this version. Each test continues from the previous one.

import { existsSync } from 'node:fs';
import { chmod, mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { outdatedManagersText } from '../../domain/common/version.ts';
import { builtEntry, Daemon } from '../support/daemon.ts';
import {
  type CommandResult,
  type Engine,
  loadImages,
  run,
  SLEEP,
  startEngine,
  until,
} from '../support/engine.ts';
import { projectRoot } from '../support/project-files.ts';
import { releasedProgram } from '../support/released-program.ts';
import { latestRelease } from '../support/releases.ts';

let dir: string;
let engine: Engine;
let daemon: Daemon;
let version04: string;

async function startDaemonOf(entry: string): Promise<void> {
  const server = daemon?.serverPid() ?? 0;
  await daemon?.signal('SIGTERM');
  if (server > 0) await until(() => !existsSync(`/proc/${server}`), 30_000, 'nats-server to end');
  daemon = new Daemon(join(dir, 'daemon'), engine, { entry });
  await daemon.start(60_000);
}

async function upgradeTo(entry: string): Promise<void> {
  await startDaemonOf(entry);
  const isReady = async (): Promise<boolean> =>
    (await daemon.docker('node', 'ls', '--format={{.Status}}')).stdout === 'Ready\n' &&
    (await natswarm('volume ls')).code === 0;
  await until(isReady, 60_000, 'the upgraded swarm');
}

const natswarm = (line: string, entry = builtEntry): Promise<CommandResult> =>
  run(
    [
      ...engine.enter,
      process.execPath,
      entry,
      ...line.split(' '),
      `--host=unix://${daemon.socket}`,
    ],
    {
      timeoutMs: 120_000,
    },
  );

async function deploy(
  fields: object = {},
  entry = builtEntry,
  flag = '--timeout=60s',
): Promise<CommandResult> {
  const volumes = ['./app.ini:/app.ini:ro', 'named:/named', '/anonymous', './data:/data'];
  const app = { image: SLEEP, stop_grace_period: '0s', restart: 'always', volumes, ...fields };
  const file = join(engine.dir, 'shop/compose.yaml');
  await writeFile(file, JSON.stringify({ services: { app }, volumes: { named: {} } }));
  return natswarm(`deploy --resolve-image=never ${flag} --file ${file}`, entry);
}

/** Prints the number of services, or the error. */
const program = `
const { Swarm } = await import(process.argv[1]);
await Swarm.connect(process.argv[2]).then(
  async (swarm) => console.log((await swarm.list('service')).items.length, await swarm.close()),
  ({ code, message }) => console.log(code, message),
);`;

async function connectSdk(): Promise<string> {
  const node = [...engine.enter, process.execPath, '--input-type=module', '-e', program];
  const sdk = join(projectRoot, 'dist/package/sdk/mod.js');
  const { stdout, stderr } = await run([...node, sdk, join(dir, 'reader')]);
  return stdout + stderr;
}

const container = (): Promise<string> =>
  engine.mustDocker('ps', '--quiet', '--filter=name=shop_app');
const inApp = async (script: string): Promise<string> =>
  engine.mustDocker('exec', await container(), 'sh', '-c', script);
const setAvailability = async (availability: string): Promise<unknown> =>
  daemon.mustDocker(
    'node',
    'update',
    `--availability=${availability}`,
    await daemon.mustDocker('node', 'ls', '--quiet'),
  );

/** What the refused commands would have changed. */
const state = async (): Promise<readonly string[]> =>
  Promise.all([
    container(),
    daemon.mustDocker('service', 'inspect', '--format={{json .Spec}}', 'shop_app'),
    daemon.mustDocker('service', 'ls', '--quiet'),
    daemon.mustDocker('config', 'ls', '--quiet'),
    daemon.api('GET', '/swarm').then(({ body }) => JSON.stringify((body as { Spec: object }).Spec)),
  ]);

beforeAll(async () => {
  dir = await mkdtemp('/dev/shm/natswarm-outdated-');
  engine = await startEngine({ name: 'outdated-swarm' });
  await loadImages(engine);
  version04 = releasedProgram('2ba1786b', dir);
  await startDaemonOf(version04);
  await daemon.mustDocker('swarm', 'init', '--advertise-addr', '127.0.0.1');
  await mkdir(join(engine.dir, 'shop/data'), { recursive: true });
  await writeFile(join(engine.dir, 'shop/app.ini'), 'a=1');
  await chmod(join(engine.dir, 'shop/app.ini'), 0o666);
  expect(await deploy({}, version04)).toMatchObject({ code: 0 });
  expect(
    await natswarm(`client create reader ${dir}/reader --allow read`, version04),
  ).toMatchObject({ code: 0 });
  await inApp('for name in named anonymous data; do echo $name >/$name/file; done');
});
afterAll(async () => {
  await daemon?.stop();
  await engine?.stop();
  if (dir !== undefined) await rm(dir, { recursive: true, force: true });
});

test('the CLI and the SDK refuse a swarm of 0.4 with one error, and change nothing', async () => {
  const before = await state();
  const refusal = { code: 1, stdout: '', stderr: `natswarm: ${outdatedManagersText}\n` };
  expect(await deploy({ environment: { A: '1' } })).toEqual(refusal);
  for (const line of [
    'volume ls',
    'swarm label a=b',
    'proxy enable --detach',
    `image push ${SLEEP}`,
  ])
    expect({ line, ...(await natswarm(line)) }).toEqual({ line, ...refusal });
  const top = await natswarm('top');
  expect(top.stdout + top.stderr).toContain('older than');
  expect(await connectSdk()).toBe(`FailedPrecondition ${outdatedManagersText}\n`);
  expect(await state()).toEqual(before);
});

test('the commands that diagnose a swarm work with 0.4', async () => {
  expect(await natswarm('tree')).toMatchObject({ code: 0 });
  const { stdout } = await natswarm('doctor');
  expect(stdout).toContain(outdatedManagersText);
  expect(stdout).toMatch(/^ok +daemon /m);
});

test('with the last release, the SDK works, and a deploy fails before any change if it could not place a corrected service', async () => {
  await upgradeTo(releasedProgram(latestRelease, dir));
  expect(await connectSdk()).toBe('1 undefined\n');
  const before = await state();
  const refusal = (reason: RegExp) => ({ code: 1, stderr: expect.stringMatching(reason) });
  expect(await deploy({ devices: ['/dev/fuse'] }, builtEntry, '--detach')).toMatchObject(
    refusal(/nothing was deployed.*\n {2}shop_app \(gets its devices\): .*--allow/),
  );
  await setAvailability('pause');
  expect(await deploy({}, builtEntry, '--detach')).toMatchObject(
    refusal(/nothing was deployed.*\n {2}shop_app \(gets another mode for \/app.ini\)/),
  );
  expect(await state()).toEqual(before);
  await setAvailability('active');
});

test('with the last release, the commands that wait for services refuse before any change', async () => {
  const before = await state();
  const refusal = { code: 1, stderr: expect.stringMatching(/needs a manager with natswarm 0.8/) };
  expect(await deploy({ environment: { A: '1' } })).toMatchObject(refusal);
  for (const line of ['release rollback shop --force', 'proxy enable --email=ops@example.org'])
    expect({ line, ...(await natswarm(line)) }).toMatchObject({ line, ...refusal });
  expect(await state()).toEqual(before);
});

test('with the last release, a detached rollback and the commands that diagnose a swarm work', async () => {
  const before = await container();
  expect(await natswarm('release rollback shop 1 --detach --force')).toMatchObject({ code: 0 });
  expect((await natswarm('doctor')).stdout).toMatch(/^ok +daemon /m);
  expect(await container()).toBe(before);
});

test('a service that 0.4 deployed with write bits is replaced once, and keeps all its data', async () => {
  const [before, volumes] = [await container(), await engine.mustDocker('volume', 'ls', '--quiet')];
  await upgradeTo(builtEntry);
  expect(await inApp('stat -c %a /app.ini')).toBe('666');
  expect(await deploy()).toMatchObject({ code: 0, stderr: '' });
  const replaced = await container();
  expect(replaced).not.toBe(before);
  expect(await inApp('stat -c %a /app.ini; cat /named/file /anonymous/file /data/file')).toBe(
    '644\nnamed\nanonymous\ndata',
  );
  expect(await engine.mustDocker('volume', 'ls', '--quiet')).toBe(volumes);
  expect(await deploy()).toMatchObject({ code: 0 });
  expect(await container()).toBe(replaced);
});
