// Clients that hang up before a listener has anything to send them. That must neither end the daemon nor leave anything open.

import { once } from 'node:events';
import { existsSync, mkdtempSync, readdirSync, readlinkSync, rmSync, writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { connect, createServer, type Server, Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { forward } from '../../api/listeners/relay.ts';
import { listenMetrics } from '../../api/metrics/listen.ts';
import { pipeStreams } from '../../sockets/pipe.ts';
import type { Blob } from '../../storage/images/blob.ts';
import { serveEngine } from '../../storage/images/engine-registry.ts';
import { until } from '../support/engine.ts';
import { freePort } from '../support/free-port.ts';

let dir: string;
let path: string;
/** Stands for the API, and responds only when a test says so. */
let api: Server;

beforeEach(async () => {
  dir = mkdtempSync(join(tmpdir(), 'natswarm-hangups-'));
  path = join(dir, 'api.sock');
  api = createServer();
  await once(api.listen(path), 'listening');
});
afterEach(() => {
  api.close();
  rmSync(dir, { recursive: true });
});

async function nextRequest(): Promise<Socket> {
  const [socket] = (await once(api, 'connection')) as [Socket];
  await once(socket, 'data');
  return socket.on('error', () => undefined);
}

const closeOf = (socket: Socket): Promise<unknown> =>
  new Promise((resolve) => socket.once('close', resolve));

const openFiles = (): readonly string[] =>
  readdirSync('/proc/self/fd')
    .map((fd) => `/proc/self/fd/${fd}`)
    .filter(existsSync)
    .map((link) => readlinkSync(link));

test('a scraper that hangs up before the response releases its request, and the next one is served', async () => {
  const port = await freePort();
  const close = await listenMetrics({ host: '127.0.0.1', port }, path);
  try {
    const scraper = connect(port, '127.0.0.1');
    scraper.write('GET /metrics HTTP/1.1\r\nHost: node\r\n\r\n');
    const abandoned = await nextRequest();
    await closeOf(scraper.end().resume());
    const next = fetch(`http://127.0.0.1:${port}/metrics`);
    const served = await nextRequest();
    const head = 'HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Length: 4\r\n\r\n';
    abandoned.write(head);
    await closeOf(abandoned);
    served.end(`${head}up 1`);
    expect(await (await next).text()).toBe('up 1');
  } finally {
    close();
  }
});

test('a client that is closed before the relay has confirmed it releases its connection to the API', async () => {
  const client = new Socket();
  forward(client, 'tcp 192.0.2.1', path);
  const relayed = await nextRequest();
  await closeOf(client.destroy());
  relayed.write('\n');
  await closeOf(relayed);
  expect(relayed.readableEnded).toBe(true);
});

test('an engine that cancels its pull while a layer is fetched leaves the layer’s file closed', async () => {
  const file = join(dir, 'layer');
  writeFileSync(file, 'data');
  const digest = `sha256:${'1'.repeat(64)}`;
  const [fetched, failed] = [Promise.withResolvers<void>(), Promise.withResolvers<string>()];
  const registry = await serveEngine({
    manifest: () => Promise.resolve(undefined),
    layer: () => Promise.resolve({ file, digest, size: 4 } as Blob),
    fill: () => fetched.promise,
    onFailure: failed.resolve,
  });
  try {
    const { port, pathname } = new URL(`http://${registry.repository}`);
    const engine = connect(Number(port), '127.0.0.1');
    engine.write(`GET /v2${pathname}/blobs/${digest} HTTP/1.1\r\nHost: node\r\n\r\n`);
    await once(engine, 'data');
    await closeOf(engine.end());
    await fetch(`http://127.0.0.1:${port}/v2/`);
    fetched.resolve();
    await failed.promise;
    // by the end of this read, the registry's earlier request has opened the file too
    await readFile(file);
    await until(() => !openFiles().includes(file), 1_000, 'the file to be closed');
    expect(openFiles()).not.toContain(file);
  } finally {
    registry.close();
  }
});

test('a pipe to a closed stream closes its source, and ends', async () => {
  const source = new Socket();
  await new Promise<void>((resolve) => pipeStreams(source, new Socket().destroy(), resolve));
  expect(source.destroyed).toBe(true);
});
