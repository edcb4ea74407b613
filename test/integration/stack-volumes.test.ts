// One file with a volume's `name` is deployed as two stacks. The second is refused, so PostgreSQL keeps its rows.

import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { type Daemon, startDaemon } from '../support/daemon.ts';
import { buildDatabase, postgres } from '../support/databases.ts';
import {
  type CommandResult,
  type Engine,
  loadImages,
  SLEEP,
  startEngine,
  until,
} from '../support/engine.ts';

let dir: string;
let engine: Engine;
let daemon: Daemon;

beforeAll(async () => {
  dir = await mkdtemp('/dev/shm/natswarm-stack-volumes-');
  engine = await startEngine({ name: 'stack-volumes' });
  await loadImages(engine);
  await buildDatabase(engine, postgres(), 'database:1');
  daemon = await startDaemon(engine, { enter: () => engine.enter, runDir: '/run/natswarm' });
  await daemon.mustDocker('swarm', 'init', '--advertise-addr', '127.0.0.1');
}, 300_000);
afterAll(async () => {
  await daemon?.stop();
  await engine?.stop();
  if (dir !== undefined) await rm(dir, { recursive: true, force: true });
});

const { dataDir } = postgres();
const update = { update_config: { monitor: '1s' } };
const db = { image: 'database:1', volumes: [`data:${dataDir}`], deploy: update };
const tool = (mount: string): object => ({
  image: SLEEP,
  stop_grace_period: '0s',
  volumes: [mount],
  deploy: update,
});

async function fileOf(services: object, data: object): Promise<string> {
  const file = join(dir, 'compose.yaml');
  await writeFile(file, JSON.stringify({ services, volumes: { data } }));
  return file;
}

type Deploy = (stack: string, file: string, ...flags: string[]) => Promise<CommandResult>;

const byDocker: Deploy = (stack, file) =>
  daemon.docker('stack', 'deploy', '--detach', '--resolve-image=never', '-c', file, stack);
const byNatswarm: Deploy = (stack, file, ...flags) =>
  daemon.natswarm(
    { timeoutMs: 180_000 },
    'deploy',
    stack,
    '--resolve-image=never',
    '--file',
    file,
    ...flags,
  );

const containersOf = async (filter: string): Promise<readonly string[]> =>
  (await engine.mustDocker('ps', '--quiet', `--filter=${filter}`)).split('\n').filter(Boolean);

/** Runs the statements as soon as the stack's database accepts connections. */
async function sql(stack: string, text: string): Promise<string> {
  const attempt = async (statements: string): Promise<CommandResult> => {
    const [id = 'gone'] = await containersOf(`name=^${stack}_db`);
    return engine.docker('exec', id, 'sh', '-c', `echo '${statements}' | /sql`);
  };
  await until(async () => (await attempt('select 1')).code === 0, 60_000, 'PostgreSQL');
  const { stdout, stderr } = await attempt(text);
  return `${stdout}${stderr}`.trim();
}

const rowsOf = (stack: string): Promise<string> => sql(stack, 'select count(*) from t');

async function remove(stack: string): Promise<void> {
  await daemon.mustDocker('stack', 'rm', stack);
  const label = `label=com.docker.stack.namespace=${stack}`;
  await until(async () => (await containersOf(label)).length === 0, 60_000, `${stack} to stop`);
}

describe.each([
  ['docker', byDocker],
  ['natswarm', byNatswarm],
])('with %s', (client, deploy) => {
  const [production, staging] = [`${client}-production`, `${client}-staging`];
  const named = { name: `${client}-data17` };
  const deployed = async (stack: string, services: object, data: object): Promise<void> => {
    expect(await deploy(stack, await fileOf(services, data))).toMatchObject({ code: 0 });
  };

  test('the second stack is refused, and gets its own database without the name', async () => {
    await deployed(production, { db }, named);
    await sql(production, 'create table t as select generate_series(1, 200) as n');

    expect(await deploy(staging, await fileOf({ db }, named))).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(
        `${staging}_db would write to volume ${named.name}, which ${production}_db of stack ${production} already writes to`,
      ),
    });
    expect(await daemon.mustDocker('service', 'ls')).not.toContain(staging);

    await deployed(staging, { db }, {});
    expect(await rowsOf(staging)).toContain('"t" does not exist');
    expect(await deploy(staging, await fileOf({ db }, named))).toMatchObject({ code: 1 });
    expect(await containersOf(`volume=${named.name}`)).toHaveLength(1);
    expect(await rowsOf(production)).toBe('200');
    await remove(staging);
  });

  test('other stacks mount the volume read-only or as an external one', async () => {
    await deployed(`${client}-reader`, { tool: tool('data:/data:ro') }, named);
    await deployed(`${client}-writer`, { tool: tool('data:/data') }, { ...named, external: true });
    const mounting = async (): Promise<number> =>
      (await containersOf(`volume=${named.name}`)).length;
    await until(async () => (await mounting()) === 3, 60_000, 'three containers');
    await remove(production);
    await deployed(production, { db }, named);
    expect(await rowsOf(production)).toBe('200');
    await remove(`${client}-writer`);
  });

  test('a removed stack finds its rows under another name', async () => {
    await remove(production);
    await deployed(`${client}-renamed`, { db }, named);
    expect(await rowsOf(`${client}-renamed`)).toBe('200');
    await remove(`${client}-renamed`);
  });
});

test('natswarm deploy refuses before it creates a directory, a network or a release', async () => {
  const named = { name: 'files' };
  const first = await fileOf({ tool: tool('data:/data') }, named);
  expect(await byNatswarm('first', first)).toMatchObject({ code: 0 });
  const file = await fileOf({ tool: tool('data:/data'), web: tool('./uploads:/uploads') }, named);
  for (const flags of [['--dry-run'], ['--allow-unsafe'], []])
    expect(await byNatswarm('second', file, ...flags)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('nothing was deployed: second_tool would write to volume'),
    });
  await expect(rm(join(dir, 'uploads'))).rejects.toMatchObject({ code: 'ENOENT' });
  expect(await daemon.mustDocker('network', 'ls')).not.toContain('second');
  expect((await daemon.natswarm({}, 'release', 'ls')).stdout).not.toContain('second');
});
