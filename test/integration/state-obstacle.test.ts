// The installer's checks of a manager's state, with its own /var/lib. test/cluster/downgrades.test.ts has the whole commands.

import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { NodeFiles } from '../../daemon/node/node-files.ts';
import { version } from '../../daemon/version.ts';
import { floorLevel, newestLevel } from '../../domain/store/format/levels.ts';
import { BASH, type CommandResult, run } from '../support/engine.ts';

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'natswarm-obstacle-'));
  for (const dir of ['var/lib', 'bin']) mkdirSync(join(root, dir), { recursive: true });
});
afterEach(() => rmSync(root, { recursive: true }));

function put(path: string, text: string): void {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), text);
}

function managerAt(dir: string, level: number): void {
  new NodeFiles(join(root, dir)).writeLevel(level);
  put(`${dir}/node.json`, '{}');
}

const script = `set -euo pipefail
. deploy/lib.sh
mount --bind "$0/var/lib" /var/lib
mount --bind "$0/bin" /usr/local/bin
"$1"`;
const check = (env = {}, name = 'need_readable_state'): Promise<CommandResult> =>
  run(['unshare', '--mount', ...BASH, script, root, name], { env });

const allowed = { code: 0, stdout: '', stderr: '' };
const refused = (dir: string): object => ({
  code: 1,
  stderr: expect.stringContaining(
    `cannot read the state in ${dir}: natswarm ${version} wrote it at feature level ${newestLevel + 1}`,
  ),
});

test('only a member whose level is too high is refused', async () => {
  const dir = '/var/lib/natswarm';
  expect(await check()).toMatchObject(allowed);
  put(`${dir}/node.json`, '{}');
  expect(await check()).toMatchObject(allowed);
  managerAt(dir, newestLevel);
  expect(await check()).toMatchObject(allowed);
  managerAt(dir, newestLevel + 1);
  expect(await check()).toMatchObject(refused(dir));
  // 0.1 leaves the file behind when it leaves a swarm
  rmSync(join(root, dir, 'node.json'));
  expect(await check()).toMatchObject(allowed);
});

test('a state that is elsewhere is found through the daemon’s pointer, or the environment', async () => {
  const dir = '/var/lib/my state';
  managerAt(dir, newestLevel + 1);
  expect(await check()).toMatchObject(allowed);
  expect(await check({ NATSWARM_STATE_DIR: dir })).toMatchObject(refused(dir));
  put('/var/lib/natswarm/state-dir', `${dir}\n`);
  expect(await check()).toMatchObject(refused(dir));
});

test('the default directory counts unless the pointer leads to a state', async () => {
  managerAt('/var/lib/natswarm', newestLevel + 1);
  put('/var/lib/natswarm/state-dir', '/var/lib/other\n');
  expect(await check()).toMatchObject(refused('/var/lib/natswarm'));
  managerAt('/var/lib/other', newestLevel);
  expect(await check()).toMatchObject(allowed);
});

const [asManager, asWorker] = [/older workers are shown as Down/, /this worker ran/];

test.each([
  ['a fresh installation', undefined, undefined, undefined, undefined],
  ['a machine of 0.4 outside a swarm', undefined, undefined, '0.4.0+2ba1786', undefined],
  ['a manager of 0.7', 'manager', floorLevel, '0.7.0+a0ca1ec', undefined],
  ['a worker of 0.7', 'worker', undefined, '0.7.0+a0ca1ec', undefined],
  [
    'an uninstalled manager of 0.1, without a recorded level',
    'manager',
    undefined,
    undefined,
    asManager,
  ],
  ['a manager of 0.7 in an older swarm', 'manager', floorLevel - 1, '0.7.0+a0ca1ec', asManager],
  ['a manager of 0.6 that the level has stopped', 'manager', floorLevel, '0.6.0', asManager],
  ['a worker of 0.4', 'worker', undefined, '0.4.0+2ba1786', asWorker],
])('the warning of an outdated swarm: %s', async (_, role, level, installed, warning) => {
  const dir = '/var/lib/natswarm';
  if (level !== undefined) managerAt(dir, level);
  if (role !== undefined) put(`${dir}/node.json`, JSON.stringify({ role }, undefined, 2));
  put(
    'bin/natswarm',
    installed === undefined ? '#!/bin/sh\nexit 127' : `#!/bin/sh\necho ${installed}`,
  );
  chmodSync(join(root, 'bin/natswarm'), 0o755);
  const result = await check({}, 'warn_of_outdated_swarm');
  expect(result).toMatchObject({ code: 0, stdout: '' });
  expect(result.stderr).toMatch(warning ?? /^$/);
  expect(result.stderr.includes('"natswarm node upgrade"')).toBe(warning !== undefined);
});
