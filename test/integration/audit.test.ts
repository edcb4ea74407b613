// `natswarm audit` beside a real daemon: who changed what, and nothing that is secret.

import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { builtEntry, type Daemon, startDaemon } from '../support/daemon.ts';
import {
  type CommandResult,
  type Engine,
  loadImages,
  run,
  SLEEP,
  startEngine,
} from '../support/engine.ts';

/** Every secret value of this test contains it. */
const secret = 'hush4711';
let dir: string;
let engine: Engine;
let daemon: Daemon;

const audit = (...flags: string[]): Promise<CommandResult> =>
  daemon.natswarm({}, 'audit', ...flags);
/** Its rows without the time. */
async function rows(...flags: string[]): Promise<readonly string[]> {
  const { code, stdout, stderr } = await audit(...flags);
  expect([code, stderr]).toEqual([0, '']);
  const [, ...lines] = stdout.trim().split('\n');
  return lines.map((line) => line.replace(/^\S+\s+/, '').replaceAll(/ {2,}/g, ' | '));
}

beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), 'natswarm-audit-'));
  await writeFile(join(dir, 'content'), `${secret}\n`);
  engine = await startEngine({ name: 'audit' });
  await loadImages(engine);
  daemon = await startDaemon(engine, { netns: '' });
  await daemon.mustDocker('swarm', 'init', '--advertise-addr', '127.0.0.1');
});
afterAll(async () => {
  await daemon?.stop();
  await engine?.stop();
  await rm(dir, { recursive: true, force: true });
});

test('every change names its command and sender, and no secret value appears', async () => {
  const docker = (...args: string[]): Promise<string> => daemon.mustDocker(...args);
  await docker('secret', 'create', 'key', join(dir, 'content'));
  await docker('config', 'create', 'settings', join(dir, 'content'));
  const quiet = ['--detach', '--quiet'];
  const env = ['--env', `PASSWORD=${secret}`, '--label', `token=${secret}`];
  await docker('service', 'create', ...quiet, '--name=web', '--replicas=0', ...env, SLEEP);
  const changed = ['--env-add', `PASSWORD=${secret}2`, '--args', `sh ${secret}`];
  await docker('service', 'update', ...quiet, ...changed, 'web');
  await docker('service', 'scale', '--detach', 'web=1');
  await docker('swarm', 'join-token', '--rotate', '--quiet', 'worker');
  await docker('swarm', 'update', '--autolock=true');
  await docker('secret', 'rm', 'key');
  const client = join(dir, 'ci');
  await daemon.natswarm({}, 'client', 'create', 'ci', client, '--allow', 'services');
  const scaled = await run([
    process.execPath,
    builtEntry,
    'send',
    client,
    'service.scale',
    'id=web',
    'replicas=2',
  ]);
  expect(scaled.code).toBe(0);

  const all = await rows();
  const { stdout: hostname } = await daemon.docker('info', '--format', '{{.Name}}');
  const here = `node ${hostname.trim()}, user root`;
  const commands = all.filter((row) => !row.startsWith('natswarm'));
  expect(commands).toEqual([
    `${here} | secret.create | secret key | created`,
    `${here} | config.create | config settings | created`,
    `${here} | service.create | service web | created, ${SLEEP}, 0 replicas`,
    expect.stringMatching(/service web \| changed .*\bEnv\b/),
    `${here} | service.update | service web | replicas 0 → 1`,
    `${here} | cluster.update | swarm | changed JoinTokens`,
    expect.stringMatching(/cluster\.update \| swarm \| changed .*UnlockKey/),
    `${here} | secret.remove | secret key | removed`,
    `${here} | client.create | client ci | created`,
    'client ci | service.update | service web | replicas 1 → 2',
  ]);
  expect(await rows('--service=web', '--by=ci')).toEqual(commands.slice(-1));

  const { stdout: json } = await audit('--json', '--since=2h');
  const entries = json
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as Readonly<Record<string, unknown>>);
  expect(entries).toHaveLength(all.length);
  expect(entries.at(-1)).toMatchObject({ by: 'client ci', kind: 'service', name: 'web' });
  // adjacent periods share no entry
  const time = String(entries.at(-1)?.['time']);
  expect([...(await rows(`--until=${time}`)), ...(await rows(`--since=${time}`))]).toEqual(all);
  for (const output of [json, all.join('\n')])
    expect(output).not.toMatch(new RegExp(`${secret}|SWMTKN|SWMKEY|BEGIN`));
});

test('a range without changes, and one that ends before it begins', async () => {
  expect(await audit('--since=2001-01-01', '--until=2002-01-01')).toEqual({
    code: 0,
    stdout: 'no matching changes since 2001-01-01T00:00:00.000Z\n',
    stderr: '',
  });
  expect(await audit('--since=1h', '--until=2h')).toMatchObject({
    code: 1,
    stderr: 'natswarm: --until must be later than --since\n',
  });
});
