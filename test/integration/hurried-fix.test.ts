// A release takes a site down, and its fix has a wrong tag. Version 0.3.0 (9b3a56a3) is the control.

import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { builtEntry, type Daemon, startDaemon } from '../support/daemon.ts';
import {
  type CommandResult,
  type Engine,
  loadImages,
  run,
  SLEEP,
  startEngine,
} from '../support/engine.ts';
import { releasedProgram } from '../support/released-program.ts';

let dir: string;
let engine: Engine;
let daemon: Daemon;
let entry: string;

beforeEach(async () => {
  dir = await mkdtemp('/dev/shm/natswarm-hurried-fix-');
  engine = await startEngine({ name: 'hurried-fix' });
  await loadImages(engine);
});
afterEach(async () => {
  await daemon?.stop();
  await engine?.stop();
  if (dir !== undefined) await rm(dir, { recursive: true, force: true });
});

const natswarm = (...args: string[]): Promise<CommandResult> =>
  run(
    [process.execPath, entry, ...args, `--host=unix://${daemon.socket}`, '--timeout=60s', 'shop'],
    { timeoutMs: 120_000 },
  );

async function deploy(image: string, check: string): Promise<CommandResult> {
  const file = join(dir, 'compose.yaml');
  const worker = { image, stop_grace_period: '0s', restart: 'always' };
  const web = { ...worker, healthcheck: { test: check, interval: '1s', retries: 2 } };
  await writeFile(file, JSON.stringify({ services: { web, worker } }));
  return natswarm('deploy', '--resolve-image=never', '--file', file);
}

test.each([
  ['9b3a56a3', /shop_web/],
  [
    'current',
    /nothing was changed\.\n.*\n {2}Down: shop_web .*\n.*\nRelease 2 .*\n.*release rollback shop"/,
  ],
])(
  'a rollback by %s restores release 1',
  async (version, report) => {
    entry = version === 'current' ? builtEntry : releasedProgram(version, dir);
    daemon = await startDaemon(engine, { runDir: join(dir, 'run'), entry });
    await daemon.mustDocker('swarm', 'init', '--advertise-addr', '127.0.0.1');
    const first = await deploy(SLEEP, 'true');
    expect(first).toMatchObject({ code: 0 });
    expect(first.stdout.includes('shop: verifying')).toBe(version === 'current');
    expect(await deploy(SLEEP, 'false')).toMatchObject({ code: 1 });
    // nothing listens on this port in the engine's network namespace
    expect(await deploy('127.0.0.1:1/web:typo', 'true')).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(report),
    });
    expect(await natswarm('release', 'rollback')).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('which restores 1'),
    });
    expect(await engine.mustDocker('ps', '--filter=health=healthy')).toContain('shop_web');
  },
  300_000,
);
