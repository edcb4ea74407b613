// The daemon's API listens before its manager runs, which can take long on a busy machine.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type ApiAnswer, type Daemon, startDaemon } from '../support/daemon.ts';
import { type Engine, startEngine } from '../support/engine.ts';
import { natsServerBinary } from '../support/nats.ts';

let engine: Engine;
let daemon: Daemon;

beforeAll(async () => {
  engine = await startEngine({ name: 'slow-start' });
  daemon = await startDaemon(engine);
  await daemon.mustDocker('swarm', 'init');
});

afterAll(async () => {
  await daemon?.stop();
  await engine?.stop();
});

async function nodesAfterRestart(server: string): Promise<ApiAnswer> {
  await daemon.signal('SIGTERM');
  daemon.env = { NATSWARM_NATS_SERVER: server };
  await daemon.start();
  return daemon.api('GET', '/nodes');
}

test('a request right after a restart waits for a manager that starts slowly', async () => {
  const slow = join(engine.dir, 'slow-server');
  // longer than requests wait at other times
  const script = `#!/bin/sh\n[ "$1" = --version ] || sleep 6\nexec ${natsServerBinary()} "$@"\n`;
  await writeFile(slow, script, { mode: 0o755 });
  expect(await nodesAfterRestart(slow)).toMatchObject({ status: 200 });
});

test('it is refused with Docker’s text if the manager cannot start', async () => {
  expect(await nodesAfterRestart('/nowhere')).toMatchObject({
    status: 503,
    text: expect.stringContaining('Manager is being prepared'),
  });
});
