// A release takes a site down, and its fix has a wrong tag.

import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { builtEntry } from '../support/daemon.ts';
import { type CommandResult, loadImages, run, SLEEP } from '../support/engine.ts';
import { type OneManager, startManager } from '../support/one-manager.ts';

let dir: string;
let manager: OneManager;

beforeEach(async () => {
  dir = await mkdtemp('/dev/shm/natswarm-hurried-fix-');
});
afterEach(async () => {
  await manager?.stop();
  if (dir !== undefined) await rm(dir, { recursive: true, force: true });
});

const natswarm = (...args: string[]): Promise<CommandResult> =>
  run(
    [
      process.execPath,
      builtEntry,
      ...args,
      `--host=unix://${manager.daemon.socket}`,
      '--timeout=60s',
      'shop',
    ],
    { timeoutMs: 120_000 },
  );

async function deploy(image: string, check: string): Promise<CommandResult> {
  const file = join(dir, 'compose.yaml');
  const worker = { image, stop_grace_period: '0s', restart: 'always' };
  const web = { ...worker, healthcheck: { test: check, interval: '1s', retries: 2 } };
  await writeFile(file, JSON.stringify({ services: { web, worker } }));
  return natswarm('deploy', '--resolve-image=never', '--file', file);
}

const report =
  /nothing was changed\.\n.*\n {2}Down: shop_web .*\n.*\nRelease 2 .*\n.*release rollback shop"/;

test('a rollback restores release 1', async () => {
  manager = await startManager('hurried-fix', { runDir: join(dir, 'run') });
  await loadImages(manager.engine);
  const first = await deploy(SLEEP, 'true');
  expect(first).toMatchObject({ code: 0 });
  expect(first.stdout).toContain('shop: verifying');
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
  expect(await manager.engine.mustDocker('ps', '--filter=health=healthy')).toContain('shop_web');
}, 300_000);
