// The installer's check of a manager's state, with its own /etc and /var/lib. test/cluster/downgrades.test.ts has the whole commands.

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
  for (const dir of ['etc', 'var/lib']) mkdirSync(join(root, dir), { recursive: true });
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
mount --bind "$0/etc" /etc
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

const defaults = '/etc/default/natswarm';
const override = '/etc/systemd/system/natswarm.service.d/override.conf';

test.each([
  ['/var/lib/a', defaults, 'NATSWARM_STATE_DIR=/var/lib/a\n'],
  ['/var/lib/a', defaults, 'NATSWARM_LABEL=a=b\r\nNATSWARM_STATE_DIR=/var/lib/a\r\n'],
  ['/var/lib/a b', defaults, 'NATSWARM_STATE_DIR="/var/lib/a b"'],
  ['/var/lib/a b', defaults, "NATSWARM_STATE_DIR='/var/lib/a b'"],
  ['/var/lib/a b', override, 'Environment="A=1" "NATSWARM_STATE_DIR=/var/lib/a b"'],
  ['/var/lib/a', override, 'ExecStart=natswarm daemon --state-dir /var/lib/a --label a=b'],
  ['/var/lib/a', override, 'ExecStart=natswarm daemon \\\n  --state-dir=/var/lib/a'],
  ['/var/lib/a b', '/etc/natswarm/daemon.json', '{"label":[],"state-dir" : "/var/lib/a b"}'],
])('the state in %s is found through %s: %j', async (dir, file, text) => {
  managerAt(dir, newestLevel + 1);
  put(file, text);
  expect(await check()).toMatchObject(refused(dir));
});

test('the state is found through --config and the environment, but not through a comment', async () => {
  const dir = '/var/lib/a';
  managerAt(dir, newestLevel + 1);
  put(defaults, `#NATSWARM_STATE_DIR=${dir}\n`);
  expect(await check()).toMatchObject(allowed);
  expect(await check({ NATSWARM_STATE_DIR: dir })).toMatchObject(refused(dir));
  put(override, 'ExecStart=natswarm daemon --config /etc/other.json');
  put('/etc/other.json', `{"state-dir": "${dir}"}`);
  expect(await check()).toMatchObject(refused(dir));
});
