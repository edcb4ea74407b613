// The installer's check of a manager's state, with its own /var/lib. test/cluster/downgrades.test.ts has the whole commands.

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { NodeFiles } from '../../daemon/node/node-files.ts';
import { version } from '../../daemon/version.ts';
import { newestLevel } from '../../domain/format/levels.ts';
import { BASH, type CommandResult, run } from '../support/engine.ts';

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'natswarm-obstacle-'));
  mkdirSync(join(root, 'var/lib'), { recursive: true });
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
need_readable_state`;
const check = (env = {}): Promise<CommandResult> =>
  run(['unshare', '--mount', ...BASH, script, root], { env });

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
