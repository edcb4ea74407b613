// Parts of packages and of Node.js that no interface promises (docs/internals/packages.md): each test fails when the other side changes them.

import { mkdtemp, rm } from 'node:fs/promises';
import { createServer, type IncomingMessage } from 'node:http';
import { connect, type Server, Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, test } from '@jest/globals';
import type { Msg } from 'nats';
import { pump, reread } from '../../sockets/pump.ts';
import { socketOf } from '../../bus/nats/dialer.ts';
import { TestBus } from '../support/nats.ts';

const ends: (() => unknown)[] = [];
afterEach(async () => {
  for (const end of ends.splice(0).toReversed()) await end();
});

/** Starts a server on a socket file, and returns its path. */
async function listening(server: Server): Promise<string> {
  const dir = await mkdtemp(join(tmpdir(), 'natswarm-parts-'));
  ends.push(() => rm(dir, { recursive: true }));
  const path = join(dir, 'socket');
  await new Promise<void>((resolve) => {
    server.listen(path, resolve);
  });
  ends.push(() => server.close());
  return path;
}

test('nats: a connection has its socket, a message its size', async () => {
  const bus = await TestBus.start();
  ends.push(() => bus.stop());
  const link = await bus.link('log');
  expect(socketOf(link.connection())).toBeInstanceOf(Socket);
  const message = new Promise<Msg>((resolve) => {
    link.subscribe('parts', (_, received) => resolve(received));
  });
  link.connection().publish('parts', 'four');
  expect(await message).toMatchObject({ size: expect.any(Function) });
  expect((await message) as Msg & { size(): number }).toHaveProperty('data.length', 4);
  expect(((await message) as Msg & { size(): number }).size()).toBe('parts'.length + 4);
});

test('Node.js: the connection of a server has a parser, and is read again by its handle', async () => {
  const server = createServer();
  const parsers: unknown[] = [];
  server.on('connection', (socket: Socket & { parser?: { onIncoming?: unknown } }) =>
    parsers.push(socket.parser?.onIncoming),
  );
  server.on('upgrade', (_: IncomingMessage, socket: Socket) => {
    const back = pump(
      () => again,
      () => again,
    );
    const again: Socket = reread(socket, back);
    again.write('HTTP/1.1 101 Switching\r\n\r\n');
  });
  const client = connect(await listening(server));
  ends.push(() => client.destroy());
  client.write('GET / HTTP/1.1\r\nHost: x\r\nConnection: upgrade\r\nUpgrade: echo\r\n\r\n');
  let received = '';
  for await (const chunk of client) {
    if (received === '') client.write('echoed');
    received += String(chunk);
    if (received.endsWith('echoed')) break;
  }
  expect(received).toBe('HTTP/1.1 101 Switching\r\n\r\nechoed');
  expect(parsers).toEqual([expect.any(Function)]);
});
