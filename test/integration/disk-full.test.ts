// A disk without any room: a real daemon whose state is on a small file system of its own. Needs root.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { appendFileSync, mkdtempSync, rmdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Daemon, startDaemon } from '../support/daemon.ts';
import { type Engine, run, startEngine, until } from '../support/engine.ts';

const stateDir = mkdtempSync(join(tmpdir(), 'natswarm-full-'));
const fill = join(stateDir, 'fill');
let engine: Engine;
let daemon: Daemon;

async function must(...argv: string[]): Promise<void> {
  const { code, stderr } = await run(argv);
  if (code !== 0) throw new Error(`${argv.join(' ')}: ${stderr}`);
}

beforeAll(async () => {
  await must('mount', '-t', 'tmpfs', '-o', 'size=160m,mode=700', 'natswarm-test', stateDir);
  engine = await startEngine({ name: 'disk-full' });
  daemon = await startDaemon(engine, { stateDir });
  await daemon.mustDocker('swarm', 'init');
});
afterAll(async () => {
  try {
    await daemon?.stop();
    await engine?.stop();
  } finally {
    await must('umount', stateDir);
    rmdirSync(stateDir);
  }
});

/** Not a byte is free. */
function fillUp(): void {
  for (const bytes of [2 ** 20, 2 ** 12, 1])
    for (;;)
      try {
        appendFileSync(fill, Buffer.alloc(bytes));
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === 'ENOSPC') break;
        throw error;
      }
}
const free = (): void => rmSync(fill, { force: true });

const configs = (): Promise<string> => daemon.mustDocker('config', 'ls', '--format', '{{.Name}}');
const create = (name: string) => daemon.docker('config', 'create', name, '/etc/hostname');
const works = (name: string) => async (): Promise<boolean> => (await create(name)).code === 0;
const complaint = (): Promise<string> => daemon.mustDocker('info', '--format', '{{.Swarm.Error}}');
const isNamed = async (): Promise<boolean> =>
  /insufficient disk space for the log/.test(await complaint());

/** More than what is left of the log's last block. */
const writeMuch = (node: string) =>
  daemon.docker('node', 'update', '--label-add', `at=${'x'.repeat(100_000)}`, node);

test('a disk that fills up leaves nobody without an answer, and all goes on with more room', async () => {
  await create('before');
  const self = await daemon.mustDocker('info', '--format', '{{.Swarm.NodeID}}');
  fillUp();
  const answers = [1, 2, 3].map(() => writeMuch(self));
  await until(isNamed, 30_000, 'the reason to be named');
  for (const answer of await Promise.all(answers))
    expect(answer).toMatchObject({ code: 1, stderr: expect.stringContaining('Error response') });
  free();
  await until(works('after'), 30_000, 'the swarm to go on');
  expect(await complaint()).toBe('');
  const known = await daemon.mustDocker('node', 'inspect', self);
  await daemon.kill();
  await daemon.start();
  expect(await configs()).toBe('after\nbefore');
  expect(JSON.parse(await daemon.mustDocker('node', 'inspect', self))).toMatchObject([
    { Spec: JSON.parse(known)[0].Spec },
  ]);
});

test('a manager that starts on a full disk says so, and comes back by itself when there is room', async () => {
  const self = await daemon.mustDocker('info', '--format', '{{.Swarm.NodeID}}');
  fillUp();
  await daemon.kill();
  await daemon.start();
  const answer = writeMuch(self);
  await until(isNamed, 30_000, 'the reason to be named');
  expect((await daemon.natswarm({}, 'doctor')).stdout).toMatch(
    /BAD +daemon +insufficient disk space for the log/,
  );
  free();
  await until(works('last'), 30_000, 'the swarm to go on');
  expect(await configs()).toBe('after\nbefore\nlast');
  await answer;
});
