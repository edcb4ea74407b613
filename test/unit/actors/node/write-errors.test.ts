import { expect, test } from '@jest/globals';
import { OwnManager, type OwnManagerOptions } from '../../../../actors/node/manager/own-manager.ts';
import type { OwnServer } from '../../../../actors/node/manager/ports.ts';
import { runServer } from '../../../../actors/node/manager/run-server.ts';
import { writeErrorIn } from '../../../../bus/nats/write-errors.ts';
import { VirtualClock } from '../../../../simulation/virtual-clock.ts';
import { settleOn } from '../../../support/virtual-time.ts';

/** Returns a function that runs a server, which logs a write error at once, and resolves with the seconds until its end. */
function failingServer(clock: VirtualClock, writableAt: number): () => Promise<number> {
  const never = new Promise<never>(() => undefined);
  const server: OwnServer = {
    exited: never,
    removed: never,
    storeLost: Promise.resolve('input/output error'),
    stop: async () => undefined,
  };
  const ports = {
    clock,
    files: { starts: { read: () => undefined }, seen: { read: () => ({}) } },
    dirs: { stores: '/store' },
    reportOf: () => () => undefined,
    startServer: async () => server,
    space: async () => ({ free: 1e10, size: 1e11 }),
    probeWrite: () =>
      clock.now() < writableAt ? Promise.reject(new Error('EROFS')) : Promise.resolve(),
  };
  const own = new OwnManager({
    ports,
    identity: {},
    emit: () => undefined,
  } as unknown as OwnManagerOptions);
  return async () => {
    const began = clock.now();
    await expect(settleOn(clock, runServer(own, new AbortController().signal))).rejects.toThrow(
      'input/output error',
    );
    return (clock.now() - began) / 1_000;
  };
}

test('restarts after write errors back off to five minutes, until ten minutes pass without one', async () => {
  const clock = new VirtualClock();
  const run = failingServer(clock, 0);
  for (const seconds of [2, 4, 8, 16, 32, 64, 128, 256, 300, 300])
    expect(await run()).toBe(seconds);
  clock.advance(600_000);
  expect(await run()).toBe(2);
});

test('the server keeps running until the disk is writable', async () => {
  const clock = new VirtualClock();
  expect(await failingServer(clock, clock.now() + 100_000)()).toBe(100);
});

test.each([
  [
    'RAFT [abc - _meta_] Critical write error: open /s/tav.idx: read-only file system',
    'read-only file system',
  ],
  ['Filestore [LOG] Critical write error: sync /s/1.blk: input/output error', 'input/output error'],
  ["JetStream stream 'log > LOG' critical write error: short write", 'short write'],
  ['RAFT [abc - _meta_] Falling behind in health check, commit 9 != applied 2', undefined],
  [
    '10.0.0.1:1 - cid:7 - "Filestore [LOG] Critical write error: x" - authentication error',
    undefined,
  ],
])('the write error in %s', (line, cause) => expect(writeErrorIn(line)).toBe(cause));
