// Addresses that a node requests for a task, with a made-up engine whose containers are in this machine's network.

import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer, type IncomingMessage, type Server } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { getCACertificates, setDefaultCACertificates, type TLSSocket } from 'node:tls';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { probeTask } from '../../daemon/probe-task.ts';
import { limits } from '../../domain/common/limits.ts';
import { probePorts } from '../../domain/proxy/streams.ts';
import { type ProbeUrl, probeUrlIn } from '../../domain/spec/probe-url.ts';
import { until } from '../support/engine.ts';
import { selfSigned } from '../support/pebble.ts';
import { range } from '../support/tier.ts';

let dir: string;
let engine: Server;
let web: Server;
let port: number;
const seen: Pick<IncomingMessage, 'headers' | 'socket'>[] = [];

beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), 'natswarm-probe-'));
  const resolvConf = join(dir, 'resolv.conf');
  await writeFile(resolvConf, 'nameserver 127.0.0.1\n');
  const networksOf = (url: string) =>
    url.includes('inside') ? {} : { own: { IPAddress: '127.0.0.1', NetworkID: 'own' } };
  engine = createServer(({ url = '' }, answer) => {
    const body = url.startsWith('/v1.48/containers/json')
      ? [{ Id: 'c1', NetworkSettings: { Networks: networksOf(url) } }]
      : {
          Config: {},
          Mounts: [],
          ResolvConfPath: resolvConf,
          NetworkSettings: { SandboxKey: '/proc/self/ns/net' },
        };
    answer.end(JSON.stringify(body));
  }).listen(join(dir, 'engine.sock'));
  web = createServer(({ url, headers, socket }, answer) => {
    seen.push({ headers, socket });
    if (url === '/silent') return;
    if (url === '/closed') socket.destroy();
    if (url === '/large') answer.write('a'.repeat(limits.probeBytesMax + 1));
    if (url === '/moved') answer.writeHead(302, { location: '/ready' });
    answer.end(`${headers.host} ${url}`);
  }).listen(0, '127.0.0.1');
  await Promise.all([once(engine, 'listening'), once(web, 'listening')]);
  ({ port } = web.address() as AddressInfo);
});
afterAll(async () => {
  for (const server of [engine, web]) {
    server?.closeAllConnections();
    server?.close();
  }
  await rm(dir, { recursive: true, force: true });
});

const probe = (task: string, address: string) => {
  const url = probeUrlIn(address);
  if (url === undefined) throw new Error(`not an address: ${address}`);
  return probeTask(join(dir, 'engine.sock'), task, url);
};

test('a task is asked at its own address, or from inside its network', async () => {
  const own = { status: 200, text: `localhost:${port} /ready?a=b` };
  expect(await probe('own', `http://:${port}/ready?a=b`)).toEqual(own);
  // one on the network of its node has no address
  expect(await probe('inside', `http://:${port}/ready?a=b`)).toEqual(own);
  const other = { status: 200, text: `127.0.0.1:${port} /` };
  expect(await probe('own', `http://127.0.0.1:${port}`)).toEqual(other);
});

test.each([
  ['127.0.0.1', 'IP:127.0.0.1', 'SNI false'],
  ['[::1]', 'IP:::1', 'SNI false'],
  ['localhost', 'DNS:localhost', 'SNI localhost'],
  ['127.0.0.1', 'DNS:localhost', 'ERR_TLS_CERT_ALTNAME_INVALID'],
])('https://%s with a certificate for %s results in %s', async (host, altName, expected) => {
  const tls = await selfSigned(dir, 'web', altName);
  const server = createHttpsServer(tls, ({ socket }, answer) =>
    answer.end(`SNI ${(socket as TLSSocket).servername}`),
  );
  await once(server.listen(0, host === '[::1]' ? '::1' : '127.0.0.1'), 'listening');
  const roots = getCACertificates();
  setDefaultCACertificates([tls.cert]);
  try {
    const result = await probe(
      'own',
      `https://${host}:${(server.address() as AddressInfo).port}`,
    ).then(
      ({ text }) => text,
      ({ code }: NodeJS.ErrnoException) => code,
    );
    expect(result).toBe(expected);
  } finally {
    setDefaultCACertificates(roots);
    server.close();
  }
});

const asProxy = (path: string) =>
  probeTask(
    join(dir, 'engine.sock'),
    'proxy',
    probeUrlIn(`http://127.0.0.1:${port}${path}`) as ProbeUrl,
    {
      scheme: 'http',
      host: 'a.example',
      isMalformed: false,
    },
  );

test('a probe has the proxy’s headers, and tells a closed connection from a response', async () => {
  expect(await asProxy('/')).toMatchObject({ isSilent: false, isClosed: false });
  expect(seen.at(-1)?.headers).toMatchObject({
    host: 'a.example',
    'x-forwarded-for': '127.0.0.1',
    'x-forwarded-proto': 'https',
  });
  expect(await asProxy('/closed')).toMatchObject({ isSilent: true, isClosed: true });
});

test('a backend keeps its first and its newest probe, from ports that a drain knows', async () => {
  seen.length = 0;
  const results = [];
  while (results.length < 4) {
    results.push(asProxy('/silent'));
    await until(() => seen.length === results.length, 5_000, 'the probe');
    expect(seen.at(-1)?.socket.remotePort).toBeGreaterThan(60_999);
  }
  expect(await results[2]).toMatchObject({ isSilent: true, isClosed: false });
  await until(() => seen[2]?.socket.destroyed === true, 5_000, 'the end of the third');
  expect(seen.map(({ socket }) => socket.destroyed)).toEqual([false, true, true, false]);
  web.closeAllConnections();
  await Promise.all(results);
});

test('a source port that is in use does not make a backend look silent', async () => {
  const taken = range(...probePorts, 8).map((one) =>
    createServer()
      .on('error', () => undefined)
      .listen(one, '127.0.0.1'),
  );
  try {
    for (const _ of range(0, 60)) expect(await asProxy('/')).toMatchObject({ isSilent: false });
  } finally {
    for (const server of taken) server.close();
  }
});

test('redirects are not followed, and large or late answers are failures', async () => {
  expect(await probe('own', `http://:${port}/moved`)).toMatchObject({ status: 302 });
  await expect(probe('own', `http://:${port}/large`)).rejects.toThrow('the response exceeds');
  await expect(probe('own', `http://:${port}/silent`)).rejects.toThrow('no answer within 5 s');
  web.close();
  web.closeAllConnections();
  for (const task of ['own', 'inside'])
    await expect(probe(task, `http://:${port}/`)).rejects.toThrow('connect ECONNREFUSED');
});
