// Where the program's output goes: to a pipe that is closed or that nobody reads, onto a full disk. No engine is needed.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  closeSync,
  constants,
  existsSync,
  mkdtempSync,
  openSync,
  rmSync,
  writeSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { builtEntry } from '../support/daemon.ts';
import { until } from '../support/engine.ts';

let dir: string;
beforeAll(() => {
  dir = mkdtempSync(join(tmpdir(), 'natswarm-output-'));
});
afterAll(() => rmSync(dir, { recursive: true }));

/** A pipe without room that nobody reads. */
function fullPipe(): number {
  const fifo = join(dir, 'fifo');
  spawnSync('mkfifo', [fifo]);
  const fd = openSync(fifo, constants.O_RDWR | constants.O_NONBLOCK);
  for (const bytes of [4_096, 1])
    try {
      for (;;) writeSync(fd, Buffer.alloc(bytes));
    } catch (error) {
      expect(error).toMatchObject({ code: 'EAGAIN' });
    }
  closeOnEnd.push(fd);
  // another file, which waits when it is written to, as a shell's pipe does
  return openSync(fifo, constants.O_WRONLY);
}
const closeOnEnd: number[] = [];
afterAll(() => closeOnEnd.forEach((fd) => closeSync(fd)));

/** A daemon that waits for its engine, and says so. */
const daemon = (stdout: number | 'pipe', state: string): ChildProcess => {
  const flag = (name: string, file: string) => [`--${name}`, join(dir, file)];
  const paths = [flag('state-dir', state), flag('run-dir', 'run')].flat();
  const sockets = ['--engine', `unix://${dir}/none`, '--host', `unix://${dir}/natswarm.sock`];
  return spawn(process.execPath, [builtEntry, 'daemon', ...paths, ...sockets], {
    stdio: ['ignore', stdout, 'pipe'],
  });
};

test.each([
  ['a pipe that is closed', () => 'pipe' as const],
  ['a pipe that nobody reads', fullPipe],
  ['a full disk', () => openSync('/dev/full', 'w')],
])('the daemon ends when it is told to, with its log on %s', async (what, stdout) => {
  const state = what.replaceAll(' ', '-');
  const child = daemon(stdout(), state);
  const ended = once(child, 'exit');
  child.stdout?.destroy();
  child.stderr?.destroy();
  try {
    await until(() => existsSync(join(dir, state)), 10_000, 'the daemon to begin');
    child.kill('SIGINT');
    await Promise.race([ended, new Promise((resolve) => setTimeout(resolve, 10_000).unref())]);
    expect(child.exitCode).toBe(0);
  } finally {
    child.kill('SIGKILL');
  }
});

test('a command whose output nobody reads ends without a word', () => {
  const line = `node ${builtEntry} doctor --host unix://${dir}/none --state-dir ${dir} | true`;
  const { stderr } = spawnSync('sh', ['-c', line], { encoding: 'utf8' });
  expect(stderr).toBe('');
});
