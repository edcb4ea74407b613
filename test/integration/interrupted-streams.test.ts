// The docker CLI's streams through a held socket, while the daemon or the engine restarts.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { holdSocket } from '../../api/listeners/hold-socket.ts';
import { type Daemon, startDaemon } from '../support/daemon.ts';
import { type Engine, loadImages, SLEEP, startEngine, until } from '../support/engine.ts';
import { rows, startStreaming, type Streaming } from '../support/streams.ts';

let engine: Engine;
let daemon: Daemon;
let held: string;
let release: () => void;

const ticks = ['sh', '-c', 'while echo tick; do sleep 0.2; done'];
const engineStreams = {
  dump: ['exec', 'db', 'seq', '2000000'],
  import: ['exec', '-i', 'db', 'sh', '-c', 'echo ready; wc -l'],
  terminal: ['exec', '-t', 'db', 'seq', '2000000'],
  run: ['run', '-i', '--network=none', SLEEP, 'sh', '-c', 'echo ready; wc -l'],
  attach: ['attach', '--no-stdin', 'db'],
  logs: ['logs', '--follow', 'db'],
  cp: ['cp', 'files:/big', '-'],
  export: ['export', 'exported'],
  save: ['save', 'big:1'],
};
const allStreams = { ...engineStreams, serviceLogs: ['service', 'logs', '--follow', 'ticks'] };

beforeAll(async () => {
  engine = await startEngine({ extraArgs: ['--live-restore'] });
  await loadImages(engine);
  daemon = await startDaemon(engine);
  held = join(daemon.dir, 'held.sock');
  release = await holdSocket(held, daemon.socket);
  await daemon.mustDocker('swarm', 'init');
  await daemon.mustDocker(
    'service',
    'create',
    '-d',
    '--no-resolve-image',
    '--name=ticks',
    SLEEP,
    ...ticks,
  );
  await daemon.mustDocker('run', '-d', '--name=db', SLEEP, ...ticks);
  await daemon.mustDocker('run', '--name=files', SLEEP, 'sh', '-c', 'seq 3000000 >/big');
  await daemon.mustDocker('commit', 'files', 'big:1');
  // A copy locks its container, so the export needs another one.
  await daemon.mustDocker('create', '--name=exported', 'big:1');
});

afterAll(async () => {
  release?.();
  await daemon?.stop();
  await engine?.stop();
});

async function restartDaemon(signal: NodeJS.Signals): Promise<void> {
  await daemon.signal(signal);
  await daemon.start();
}

/** Interrupts all commands at once, and returns the names of those that exit with 0 or without a message. */
async function silentAfter(
  commands: Record<string, string[]>,
  interrupt: () => Promise<void>,
): Promise<string[]> {
  const started = new Map<string, Streaming>();
  for (const [name, args] of Object.entries(commands))
    started.set(name, await startStreaming(held, ...args));
  await interrupt();
  const silent: string[] = [];
  for (const [name, command] of started) {
    const { code, stderr } = await command.finish(rows(400_000));
    if (code === 0 || stderr === '') silent.push(name);
  }
  return silent;
}

test.each(['SIGTERM', 'SIGKILL'] as const)(
  'every stream that is cut by %s to the daemon fails with a message',
  async (signal) => {
    expect(await silentAfter(allStreams, () => restartDaemon(signal))).toEqual([]);
  },
);

async function createExec(...Cmd: string[]): Promise<string> {
  const { body } = await daemon.api('POST', '/containers/db/exec', { Cmd, AttachStdout: true });
  return (body as { Id: string }).Id;
}

test('execs that finished, were detached or were left by their client can be polled after a crash', async () => {
  const finished = await createExec('sh', '-c', 'exit 7');
  await daemon.api('POST', `/exec/${finished}/start`, {});
  const detached = await createExec('sleep', '999');
  await daemon.api('POST', `/exec/${detached}/start`, { Detach: true });
  const running = [detached];
  for (const upgrade of ['', 'Connection: Upgrade\r\nUpgrade: tcp\r\n']) {
    const id = await createExec('sleep', '999');
    const headers = `Host: x\r\n${upgrade}Content-Type: application/json\r\nContent-Length: 2`;
    const socket = connect(held);
    socket.write(`POST /exec/${id}/start HTTP/1.1\r\n${headers}\r\n\r\n{}`);
    await once(socket, 'data');
    expect((await daemon.api('GET', `/exec/${id}/json`)).status).toBe(200);
    socket.destroy();
    const marker = join(daemon.runDir, 'execs', id);
    await until(() => !existsSync(marker), 3_000, 'the daemon to notice that the client left');
    running.push(id);
  }
  await restartDaemon('SIGKILL');
  expect((await daemon.api('GET', `/exec/${finished}/json`)).body).toMatchObject({ ExitCode: 7 });
  for (const id of running)
    expect((await daemon.api('GET', `/exec/${id}/json`)).body).toMatchObject({ Running: true });
});

test('a command that exits without reading all of its input keeps its output and exit code', async () => {
  const input = rows(1_000_000);
  for (let i = 0; i < 10; i++) {
    const result = await daemon.dockerWith({ input }, 'exec', '-i', 'db', 'head', '-n', '2');
    expect(result).toEqual({ code: 0, stdout: rows(2), stderr: '' });
  }
});

test('every stream that is cut by an engine restart fails with a message', async () => {
  expect(await silentAfter(engineStreams, () => engine.restart())).toEqual([]);
});
