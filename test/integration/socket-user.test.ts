// The kernel says who opened a connection to a Unix socket.

import { spawn } from 'node:child_process';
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
const users: (string | undefined)[] = [];
beforeEach(async () => {
  dir = mkdtempSync(join(tmpdir(), 'natswarm-user-'));
  chmodSync(dir, 0o755);
  users.length = 0;
  const userOf = socketUsers();
  server = createServer((req, res) => {
    const answer = (user: string | undefined): void => {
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

test('a connection that has ended has none', async () => {
  expect(await socketUsers()(new Socket())).toBeUndefined();
});
