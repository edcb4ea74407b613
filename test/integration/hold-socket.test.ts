import { once } from 'node:events';
import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, test } from '@jest/globals';
import { holdSocket } from '../../api/listeners/hold-socket.ts';
import { requestHost, socketHost } from '../../client/daemon-request.ts';

const dir = mkdtempSync(join(tmpdir(), 'natswarm-hold-'));
const held = join(dir, 'docker.sock');
const daemon = join(dir, 'natswarm.sock');
let release: () => void;

afterEach(() => {
  release();
  rmSync(dir, { recursive: true });
});

/** @returns ends the daemon, with its socket */
async function serve(answer: string): Promise<() => Promise<void>> {
  const server = createServer((_, response) => response.end(answer));
  await once(server.listen(daemon), 'listening');
  return async () => {
    server.close();
    server.closeAllConnections();
    await once(server, 'close');
  };
}
/** On a connection of its own: one that is kept ends with the daemon. */
const ask = async (): Promise<string> =>
  String((await requestHost(socketHost(held), { method: 'GET', path: '/' })).body);

test('a held socket outlives the daemon, and connections wait for the next one', async () => {
  release = await holdSocket(held, daemon);
  const { ino } = statSync(held);
  const end = await serve('first');
  expect(await ask()).toBe('first');
  await end();
  const answers = [ask(), ask()];
  const endNext = await serve('second');
  expect(await Promise.all(answers)).toEqual(['second', 'second']);
  expect(statSync(held).ino).toBe(ino);
  await endNext();
});
