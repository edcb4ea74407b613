// The kernel says who opened a connection to a Unix socket.

import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { socketUsers } from '../../daemon/socket-user.ts';

let dir: string;
let server: Server;
const users: string[] = [];
beforeEach(async () => {
  dir = mkdtempSync(join(tmpdir(), 'natswarm-user-'));
  chmodSync(dir, 0o755);
  users.length = 0;
  const userOf = socketUsers();
  server = createServer((req, res) => {
    const answer = (user: string): void => {
      users.push(user);
      // the connection still carries its body
      req.pipe(res);
    };
    userOf(req.socket).then(answer, () => res.destroy());
  });
  await once(server.listen(join(dir, 'socket')), 'listening');
  chmodSync(join(dir, 'socket'), 0o666);
});
afterEach(() => {
  server.close();
  rmSync(dir, { recursive: true });
});

/** Sends two requests on one connection as this user, and returns their answers. */
async function post(...as: readonly string[]): Promise<string> {
  const script = `
    const { Agent, request } = require('node:http');
    const agent = new Agent({ keepAlive: true, maxSockets: 1 });
    const send = (body, next) =>
      request({ agent, socketPath: '${dir}/socket', method: 'POST' }, (res) => res.on('end', next).pipe(process.stdout))
        .end(body.repeat(100000));
    send('one', () => send('two', () => agent.destroy()));`;
  const child = spawn('setpriv', [...as, process.execPath, '-e', script], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  let answer = '';
  child.stdout.on('data', (chunk: Buffer) => (answer += chunk.toString()));
  await once(child, 'close');
  return answer;
}

test('each connection has the user who opened it, by name where there is one', async () => {
  const body = 'one'.repeat(100_000) + 'two'.repeat(100_000);
  expect(await post('--reuid=4711', '--clear-groups')).toBe(body);
  expect(await post('--reuid=nobody', '--clear-groups')).toBe(body);
  expect(users).toEqual(['user 4711', 'user 4711', 'user nobody', 'user nobody']);
});

const helpers = (): readonly string[] =>
  spawnSync('pgrep', ['-xP', `${process.pid}`, 'perl'], { encoding: 'utf8' }).stdout.match(
    /\d+/g,
  ) ?? [];

test('concurrent connections share one helper process, which is replaced when it dies', async () => {
  const earlier = helpers();
  const started = (): readonly string[] => helpers().filter((pid) => !earlier.includes(pid));
  await post('--reuid=4711');
  const first = started();
  expect(first).toHaveLength(1);
  await Promise.all([post('--reuid=4712'), post('--reuid=4713')]);
  expect(started()).toEqual(first);
  process.kill(Number(first[0]), 'SIGKILL');
  await post('--reuid=4714');
  expect(users.toSorted()).toEqual(
    [4711, 4712, 4713, 4714].flatMap((id) => [`user ${id}`, `user ${id}`]),
  );
});

test('a failed lookup says so', async () => {
  expect(await socketUsers()(new Socket())).toBe('unknown user (lookup failed)');
});
