// Programs connect to a real nats-server through loopback relays. Each relay stands for a manager, and can be silent or slow.

import { afterAll, afterEach, beforeAll, expect, test } from '@jest/globals';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '../support/engine.ts';
import { TestBus, TestPki } from '../support/nats.ts';

let bus: TestBus;
const cleanups: (() => unknown)[] = [];
beforeAll(async () => {
  bus = await TestBus.start();
  await bus.serveAuth({ ofClient: () => ({ publishes: [], subscribes: [] }) });
  const manager = await bus.link(bus.pki.identity('manager1', 'manager'));
  manager.subscribe('natswarm.v1.client.*.node.list', (_, message) => {
    message.respond('{"ok":true,"result":[]}');
  });
  await manager.connection().flush();
});
afterEach(() => {
  for (const cleanup of cleanups.splice(0)) cleanup();
});
afterAll(() => bus.stop());

/** How many of the server's chunks a relay passes on. */
const chunksIn = {
  healthy: Infinity,
  slow: Infinity,
  frozen: 0,
  'stalled in TLS': 1,
  'stalled after TLS': 2,
  down: 0,
};

interface Relay {
  mode: keyof typeof chunksIn;
  readonly address: string;
  readonly sockets: Socket[];
}

async function listen(onSocket: (socket: Socket) => void): Promise<string> {
  const server = createServer((socket) => onSocket(owned(socket))).listen(0, '127.0.0.1');
  cleanups.push(() => server.close());
  await once(server, 'listening');
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

function owned(socket: Socket): Socket {
  cleanups.push(() => socket.destroy());
  return socket.on('error', () => undefined);
}

async function relay(mode: Relay['mode']): Promise<Relay> {
  const address = await listen((client) => {
    self.sockets.push(client);
    if (self.mode === 'down') return void client.destroy();
    const server = owned(connect(bus.options.port, '127.0.0.1'));
    let chunks = 0;
    client.pipe(server).on('data', (chunk: Buffer) => {
      if (chunks++ >= chunksIn[self.mode]) return;
      setTimeout(() => client.write(chunk), self.mode === 'slow' ? 1_500 : 0);
    });
  });
  const self: Relay = { mode, address, sockets: [] };
  return self;
}

function cut(manager: Relay, mode: Relay['mode']): void {
  manager.mode = mode;
  for (const socket of manager.sockets.splice(0)) socket.destroy();
}

/** The kernel drops the packets for a stopped process whose backlog is full. */
async function dropping(): Promise<{ address: string }> {
  const { next } = node(`
    const server = net.createServer().listen({ host: '127.0.0.1', port: 0, backlog: 1 }, () => {
      console.log(server.address().port);
      process.kill(process.pid, 'SIGSTOP');
    });`);
  const port = Number(await next());
  for (let i = 0; i < 2; i++) await once(owned(connect(port, '127.0.0.1')), 'connect');
  return { address: `127.0.0.1:${port}` };
}

function node(script: string) {
  const child = spawn(process.execPath, ['-e', script], { stdio: ['pipe', 'pipe', 'inherit'] });
  cleanups.push(() => child.kill('SIGKILL'));
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  const exited = once(child, 'exit');
  return {
    /** Returns the next line of output, which must arrive within this time. */
    next: (ms = 30_000): Promise<unknown> =>
      Promise.race([
        lines.next().then(({ value }) => String(value)),
        sleep(ms, 'late', { ref: false }),
      ]),
    async expectExit(): Promise<void> {
      child.stdin.end();
      expect(await Promise.race([exited, sleep(1_500, 'running', { ref: false })])).toEqual([
        0,
        null,
      ]);
    },
  };
}

/** Starts a program that sends a request after connecting and after each reconnect, and closes when its input ends. */
async function start(managers: readonly { address: string }[], connections = 1, pki = bus.pki) {
  const dir = mkdtempSync(join(bus.dir, 'client-'));
  const files = { ...pki.identity('c', 'client'), ca: bus.pki.roots };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(dir, `${name}.pem`), text);
  const servers = managers.map(({ address }) => address);
  writeFileSync(join(dir, 'client.json'), JSON.stringify({ id: 'c', servers }));
  const program = node(`
    const { Swarm } = require(${JSON.stringify(resolve('dist/package/commonjs/sdk/mod.js'))});
    console.log('loaded');
    Promise.all(Array.from({ length: ${connections} }, () => Swarm.connect(${JSON.stringify(dir)}))).then(async (all) => {
      process.stdin.resume().on('end', () => all.forEach((swarm) => swarm.close()));
      for await (const { status } of all[0].connection.follow()) {
        if (status !== 'connected') continue;
        await Promise.all(all.map((swarm) => swarm.request('node.list')));
        console.log('answered');
      }
    }, (error) => console.log(error.reason ?? error.message));`);
  expect(await program.next()).toBe('loaded');
  return program;
}

const faults = ['dropping packets', 'frozen', 'stalled in TLS', 'stalled after TLS'] as const;
const silent = (fault: (typeof faults)[number]): Promise<{ address: string }> =>
  fault === 'dropping packets' ? dropping() : relay(fault);

test.each(faults.flatMap((fault) => [[1, 3, fault] as const, [2, 5, fault] as const]))(
  '20 starts get their first response within 3 s while %i of %i managers are %s',
  async (count, length, fault) => {
    const managers = Array.from({ length }, (_, i) =>
      i < count ? silent(fault) : relay('healthy'),
    );
    const program = await start(await Promise.all(managers), 20);
    expect(await program.next(3_000)).toBe('answered');
    await program.expectExit();
  },
);

test('a link whose handshake takes over 4 s still connects', async () => {
  const program = await start([await relay('slow'), await relay('frozen')]);
  expect(await program.next()).toBe('answered');
  await program.expectExit();
});

test('a reconnect does not wait for silent managers, even if the only other one fails at first', async () => {
  const [first, second, third] = [await relay('healthy'), await relay('down'), await relay('down')];
  const program = await start([first, second, third]);
  expect(await program.next()).toBe('answered');
  cut(second, 'frozen');
  cut(third, 'stalled in TLS');
  cut(first, 'down');
  await until(() => first.sockets.length >= 2, 5_000, 'a failed probe and a failed attempt');
  first.mode = 'healthy';
  expect(await program.next(3_000)).toBe('answered');
  await program.expectExit();
});

test('a program leaves a manager that becomes silent without closing the connection', async () => {
  const [first, second] = [await relay('healthy'), await relay('down')];
  const program = await start([first, second]);
  expect(await program.next()).toBe('answered');
  first.mode = 'frozen';
  second.mode = 'healthy';
  expect(await program.next(18_000)).toBe('answered');
  await program.expectExit();
});

test('close() ends a pending reconnect and its diagnosis', async () => {
  const manager = await relay('healthy');
  const program = await start([manager]);
  expect(await program.next()).toBe('answered');
  cut(manager, 'frozen');
  await until(() => manager.sockets.length >= 2, 5_000, 'a probe and an attempt');
  await program.expectExit();
});

test('a rejected certificate is reported although a manager is silent', async () => {
  const program = await start([await relay('healthy'), await dropping()], 1, new TestPki());
  expect(await program.next(6_000)).toBe('certificate-rejected');
  await program.expectExit();
});

test.each([
  ['is too long', 'x'.repeat(100_000)],
  ['is of another protocol', 'SSH-2.0\r\n'],
  ['is followed by plain text', 'INFO {}\r\nPONG\r\n'],
])('an address whose greeting %s is named in the error', async (_, greeting) => {
  const address = await listen((socket) => socket.write(greeting));
  const program = await start([{ address }]);
  expect(await program.next(3_000)).toContain(`${address}: EPROTO`);
  await program.expectExit();
});
