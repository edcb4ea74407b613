// A dump and an import through `docker exec` in a task on another node, while the path to that node fails.

import { afterAll, beforeAll, beforeEach, expect, test } from '@jest/globals';
import { setTimeout as sleep } from 'node:timers/promises';
import { holdSocket } from '../../api/listeners/hold-socket.ts';
import { type CommandResult, SLEEP, until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { rows, startStreaming } from '../support/streams.ts';
import { join, untilManagers } from '../support/swarm-hosts.ts';

let hosts: Hosts;
let manager: Host;
let worker: Host;
let socket: string;
let release: () => void;
const count = 2_000_000;
const table = rows(count);

beforeAll(async () => {
  hosts = await startHosts(2);
  [manager, worker] = [hosts.host(1), hosts.host(2)];
  await hosts.loadImage();
  await hosts.startDaemons();
  socket = `${hosts.dir}/held.sock`;
  release = await holdSocket(socket, manager.daemon.socket);
  await manager.mustDocker('swarm', 'init', '--advertise-addr', manager.ip);
  await join(worker, manager, 'worker');
  const flags = ['--detach', '--no-resolve-image', '--constraint=node.hostname==h2'];
  await manager.mustDocker('service', 'create', '--name=db', ...flags, SLEEP);
});
afterAll(async () => {
  release?.();
  await hosts?.down();
});

async function untilReachable(): Promise<void> {
  const isReachable = async (): Promise<boolean> =>
    (await manager.docker('exec', 'db.1', 'true')).code === 0;
  await until(isReachable, 30_000, 'the task');
}
beforeEach(async () => {
  await hosts.heal();
  await untilReachable();
});

/** Starts a dump and an import, and returns the function that lets both run to their end. */
async function startTransfers(): Promise<() => Promise<[CommandResult, CommandResult]>> {
  const dump = await startStreaming(socket, 'exec', 'db.1', 'seq', String(count));
  const load = await startStreaming(socket, 'exec', '-i', 'db.1', 'sh', '-c', 'echo ready; wc -l');
  return () => Promise.all([dump.finish(), load.finish(table)]);
}

async function expectWholeThroughCut(seconds: number): Promise<void> {
  const finish = await startTransfers();
  await hosts.cut(worker);
  const results = finish();
  await sleep(seconds * 1_000);
  await hosts.heal();
  const [dump, load] = await results;
  expect([dump.code, dump.stderr, dump.stdout === table]).toEqual([0, '', true]);
  expect(load).toEqual({ code: 0, stdout: `ready\n${count}\n`, stderr: '' });
}

function expectInterrupted(results: readonly CommandResult[]): void {
  for (const { code, stderr } of results)
    expect([code, stderr]).toEqual([1, expect.stringContaining('interrupted')]);
}

test.each([1, 10])('everything arrives through a network cut of %d s', (seconds) =>
  expectWholeThroughCut(seconds),
);

test('both commands fail if the network stays cut', async () => {
  const finish = await startTransfers();
  await hosts.cut(worker);
  expectInterrupted(await finish());
});

test.each(['stopDaemon', 'killDaemon'] as const)(
  "both commands fail after %s on the task's node",
  async (stop) => {
    const finish = await startTransfers();
    await worker[stop]();
    await worker.startDaemon();
    expectInterrupted(await finish());
  },
);

test("both commands fail after a crash of the manager's daemon", async () => {
  const finish = await startTransfers();
  await manager.killDaemon();
  await manager.startDaemon();
  expectInterrupted(await finish());
});

test('a command that exits without reading all of its input keeps its output and exit code', async () => {
  for (let i = 0; i < 10; i++) {
    const args = ['exec', '-i', 'db.1', 'head', '-n', '2'];
    const result = await manager.daemon.dockerWith({ input: table }, ...args);
    expect(result).toEqual({ code: 0, stdout: rows(2), stderr: '' });
  }
});

test('everything arrives through a cut of 10 s that also loses the quorum', async () => {
  await manager.mustDocker('node', 'promote', 'h2');
  await untilManagers([manager, worker]);
  await untilReachable();
  await expectWholeThroughCut(10);
});
