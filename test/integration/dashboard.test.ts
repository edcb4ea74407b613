// The server of the live page: what it lets through, and what it never sends. The API's front with a swarm in memory behind it.

import { once } from 'node:events';
import { type IncomingMessage, request, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { gunzipSync } from 'node:zlib';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { DashboardSource } from '../../client/dashboard-source.ts';
import type { Line, Whole } from '../../dashboard/model/protocol.ts';
import { createDashboard, type DashboardOptions } from '../../dashboard/server/server.ts';
import {
  type Answer,
  aService,
  aTask,
  FakeSwarm,
  type Front,
  nodeId,
  serviceId,
  spec,
  startFront,
  taskId,
} from '../support/api.ts';
import { until } from '../support/engine.ts';

const token = 'the-token';
const open: IncomingMessage[] = [];
let swarm: FakeSwarm;
let front: Front;
let server: Server;
let port: number;

async function start(more: Partial<DashboardOptions> = {}): Promise<void> {
  server = createDashboard({
    daemon: new DashboardSource({ url: `unix://${front.socket}`, from: 'the test' }),
    files: new Map([['/', { type: 'text/html', content: Buffer.from('<title>page</title>') }]]),
    token,
    names: ['swarm.example'],
    mayWrite: false,
    hasLogs: true,
    log: () => undefined,
    ...more,
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  ({ port } = server.address() as AddressInfo);
}
const stop = async (): Promise<void> => {
  for (const one of open.splice(0)) one.destroy();
  server.closeAllConnections();
  await new Promise((resolve) => server.close(resolve));
};
beforeEach(async () => {
  swarm = new FakeSwarm();
  front = await startFront(swarm);
  await start();
});
afterEach(async () => {
  await stop();
  await front.stop();
});

const known = { host: '127.0.0.1', authorization: `Bearer ${token}` };

async function begin(
  path: string,
  headers: Readonly<Record<string, string>> = known,
  body?: string,
): Promise<IncomingMessage> {
  const method = body === undefined ? 'GET' : 'POST';
  const type = body === undefined ? {} : { 'content-type': 'application/json' };
  const asked = request({ port, path, method, headers: { ...type, ...headers }, agent: false });
  asked.on('error', () => undefined).end(body);
  const [res] = (await once(asked, 'response')) as [IncomingMessage];
  open.push(res.on('error', () => undefined));
  return res;
}
async function ask(...asked: Parameters<typeof begin>): Promise<Answer> {
  const res = await begin(...asked);
  const chunks: Buffer[] = [];
  for await (const chunk of res as AsyncIterable<Buffer>) chunks.push(chunk);
  const { statusCode: status = 0, headers } = res;
  const bytes = Buffer.concat(chunks);
  const isPacked = headers['content-encoding'] === 'gzip';
  return { status, headers, text: (isPacked ? gunzipSync(bytes) : bytes).toString() };
}

/** Lines as they come. */
async function watch(path = '/api/watch'): Promise<Line[]> {
  const lines: Line[] = [];
  const res = await begin(path);
  let rest = '';
  res.setEncoding('utf8').on('data', (chunk: string) => {
    const parts = (rest + chunk).split('\n');
    rest = parts.pop() ?? '';
    lines.push(...parts.map((part) => JSON.parse(part) as Line));
  });
  return lines;
}

test('the page needs no token, and is safe against others; all else needs it', async () => {
  const page = await ask('/', { host: 'localhost:9999' });
  expect([page.status, page.text]).toEqual([200, '<title>page</title>']);
  expect(page.headers['content-security-policy']).toContain("default-src 'none'");
  expect(page.headers['x-content-type-options']).toBe('nosniff');
  expect(page.headers['referrer-policy']).toBe('no-referrer');
  for (const authorization of ['', 'Bearer ', 'Bearer the-toke', 'Bearer the-token1', token])
    expect((await ask('/api/watch', { host: 'localhost', authorization })).status).toBe(401);
});

test.each([
  ['127.0.0.1', 200],
  ['localhost:1', 200],
  ['[::1]:7950', 200],
  ['Swarm.Example', 200],
  ['evil.example', 421],
  ['127.0.0.1.evil.example', 421],
  ['localhost.', 421],
  ['localhost:80:80', 421],
])('a page of the host "%s" gets %i', async (host, status) => {
  expect((await ask('/', { host })).status).toBe(status);
  expect((await ask('/api/files', { ...known, host })).status).toBe(status);
});

test('what the page does not need is not there, however it is spelled', async () => {
  const paths = [
    '/secrets',
    '/api/secrets',
    '/api/swarm',
    '/api/swarm/unlockkey',
    '/api/containers/json',
    '/api/services',
    '/api/services/../swarm',
    '/api/services/..%2fswarm',
    '/api/services/web/../../swarm',
    '/api//swarm',
    '/api/services/a%3ftail',
    '/api/natswarm/backup',
    '/api/constructor',
    '/api/__proto__',
  ];
  for (const path of paths) expect([path, (await ask(path)).status]).toEqual([path, 404]);
  expect((await ask('/api/swarm', known, '{}')).status).toBe(404);
  expect((await ask('/', known, '{}')).status).toBe(405);
});

test('a page gets everything, then what changes', async () => {
  const lines = await watch();
  await until(() => lines.length === 2, 5_000, 'the first lines');
  expect(lines[0]).toEqual({ kind: 'access', mayWrite: false, hasLogs: true });
  const whole = lines[1] as Whole;
  expect(whole.nodes.map((node) => node?.name)).toEqual(['host1']);
  expect(whole.services.map((service) => service?.name)).toEqual(['web']);
  expect(whole.cells.service).toEqual([0]);
  swarm.apply({ op: 'put', kind: 'task', object: aTask({ id: 'other', slot: 2 }) });
  await until(() => lines.length === 3, 5_000, 'the change');
  expect(lines[2]).toMatchObject({ kind: 'changes', cells: [[1, 0, 2, 0, 0, expect.any(Number)]] });
  const again = await watch(`/api/watch?after=${whole.index}&stream=${whole.stream}`);
  await until(() => again.length > 2, 5_000, 'what was missed');
  expect(again.slice(1, 3)).toEqual([lines[2], { kind: 'age', ms: expect.any(Number) }]);
});

test('many pages are one reader for the daemon, and none without pages', async () => {
  const pages = await Promise.all(Array.from({ length: 10 }, () => watch()));
  await until(() => pages.every(({ length }) => length > 1), 5_000, 'the first lines');
  // one for the API itself, one for the stream
  expect(swarm.watchers).toBe(2);
});

test('a page is told why there is nothing to see, and sees it when it is there again', async () => {
  swarm.state = 'locked';
  const lines = await watch();
  await until(() => lines.length === 2, 5_000, 'the status');
  expect(lines[1]).toMatchObject({ kind: 'status', state: 'locked' });
  swarm.state = 'active';
  await until(() => lines.at(-1)?.kind === 'whole', 5_000, 'the swarm');
});

const secretive = spec({
  Labels: { 'traefik.users': 'SECRET1', 'natswarm.placement': 'pack' },
  TaskTemplate: {
    ContainerSpec: {
      Image: `web:1@sha256:${'a'.repeat(64)}`,
      Command: ['SECRET2'],
      Args: ['SECRET3'],
      Env: ['PASSWORD=SECRET4', 'PLAIN'],
      Labels: { auth: 'SECRET5' },
      Healthcheck: { Test: ['CMD', 'SECRET6'] },
      Hostname: 'SECRET7',
      Mounts: [
        {
          Type: 'volume',
          Source: 'data',
          Target: '/data',
          VolumeOptions: { DriverConfig: { Name: 'nfs', Options: { password: 'SECRET8' } } },
        },
      ],
    },
    LogDriver: { Name: 'gelf', Options: { token: 'SECRET9' } },
  },
});

test('nothing that may be secret reaches the page', async () => {
  const ContainerSpec = {
    ...secretive.TaskTemplate.ContainerSpec,
    PullOptions: { RegistryAuth: 'SECRET10' },
  };
  const stored = { ...secretive, TaskTemplate: { ...secretive.TaskTemplate, ContainerSpec } };
  const service = aService({ spec: stored, previousSpec: stored });
  const task = aTask({ spec: stored.TaskTemplate, serviceLabels: stored.Labels });
  swarm.apply(
    { op: 'put', kind: 'service', object: service },
    { op: 'put', kind: 'task', object: task },
  );
  const lines = await watch();
  await until(() => lines.length > 1, 5_000, 'the first lines');
  const answers = [JSON.stringify(lines)];
  const ofTask = [`tasks/${taskId}`, `tasks/${taskId}/why`];
  for (const path of [`services/${serviceId}`, `nodes/${nodeId}`, 'files', ...ofTask]) {
    const { status, text } = await ask(`/api/${path}`);
    expect([path, status]).toEqual([path, 200]);
    answers.push(text);
  }
  const body = JSON.stringify({ do: 'scale', service: serviceId, replicas: 3 });
  const preview = await ask('/api/preview', known, body);
  expect([preview.status, preview.text]).toEqual([200, expect.stringContaining('"waiting":2')]);
  answers.push(preview.text);
  // the daemon has them all
  expect(answers.join('')).not.toMatch(/SECRET/);
  const details = JSON.parse(answers[1] ?? '') as object;
  expect(details).toMatchObject({
    env: ['PASSWORD', 'PLAIN'],
    mounts: ['/data'],
    labels: [{ name: 'natswarm.placement', value: 'pack' }, { name: 'traefik.users' }],
  });
});

test('an action is only carried out with --write, and only on what the user has seen', async () => {
  const action = { do: 'scale', service: serviceId, replicas: 3 };
  const act = (version: number) =>
    ask('/api/actions', known, JSON.stringify({ ...action, version }));
  expect((await act(7)).status).toBe(403);
  await stop();
  await start({ mayWrite: true });
  expect((await act(6)).status).toBe(409);
  expect(swarm.commands).toEqual([]);
  expect((await act(7)).status).toBe(200);
  expect(swarm.commands).toMatchObject([
    { name: 'service.update', body: { id: serviceId, version: 7 } },
  ]);
});

test.each([
  ['not JSON', '{'],
  ['a list', '[]'],
  ['another verb', '{"do":"remove","service":"a"}'],
  ['a path as ID', '{"do":"scale","service":"../swarm","replicas":1}'],
  ['replicas below 0', `{"do":"scale","service":"${serviceId}","replicas":-1}`],
  ['an image that ends a command', `{"do":"image","service":"${serviceId}","image":"a; rm"}`],
  ['a verb of every object', '{"do":"constructor"}'],
])('an action that is %s is refused', async (_, body) => {
  expect((await ask('/api/preview', known, body)).status).toBe(400);
});

test.each(['', '-1', '1e99', '1%26since%3D0', '9'.repeat(16)])(
  'the past state at "%s" is refused',
  async (at) => expect((await ask(`/api/past?at=${at}`)).status).toBe(400),
);

test('bodies are taken up to 64 KiB, and streams up to 64', async () => {
  const sized = (length: number): string => `{"do":"${'x'.repeat(length - 9)}"}`;
  expect((await ask('/api/preview', known, sized(64 * 1024))).status).toBe(400);
  expect((await ask('/api/preview', known, sized(64 * 1024 + 1))).status).toBe(413);
  for (let i = 0; i < 64; i++) expect((await begin('/api/watch')).statusCode).toBe(200);
  expect((await begin('/api/watch')).statusCode).toBe(429);
  open[2]?.destroy();
  const isTaken = async () => (await begin('/api/watch')).statusCode === 200;
  await until(isTaken, 5_000, 'the place of a page that has gone');
});

test('logs have one line for each line, without control characters; --no-logs leaves them out', async () => {
  swarm.logs = async function* () {
    yield {
      stream: 'stdout',
      data: Buffer.from('2026-01-01T00:00:00Z  \x1b[31mred\x1b[0m\x08 <b>\n'),
    };
    yield { stream: 'stderr', data: Buffer.from('2026-01-01T00:00:01Z  bad\n') };
  };
  const { text } = await ask(`/api/services/${serviceId}/logs?tail=5`);
  const lines = text
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as object);
  expect(lines).toEqual([
    { at: Date.UTC(2026, 0, 1), task: 'web.1', text: 'red\ufffd <b>' },
    { at: Date.UTC(2026, 0, 1, 0, 0, 1), task: 'web.1', isError: true, text: 'bad' },
  ]);
  await stop();
  await start({ hasLogs: false });
  expect((await ask(`/api/services/${serviceId}/logs`)).status).toBe(403);
});

test('answers are packed for browsers that take that', async () => {
  const Env = Array.from({ length: 100 }, (_, n) => `VARIABLE_${n}=1`);
  const large = spec({ TaskTemplate: { ContainerSpec: { Image: 'web:1', Env } } });
  swarm.apply({ op: 'patch', kind: 'service', id: serviceId, fields: { spec: large } });
  const { headers, text } = await ask(`/api/services/${serviceId}`, {
    ...known,
    'accept-encoding': 'gzip, br',
  });
  expect([headers['content-encoding'], JSON.parse(text)]).toMatchObject(['gzip', { name: 'web' }]);
});

test('previews are made up to a number at the same time, and others can be made after them', async () => {
  const body = JSON.stringify({ do: 'scale', service: serviceId, replicas: 50_000 });
  const few = JSON.stringify({ do: 'scale', service: serviceId, replicas: 2 });
  const all = await Promise.all(Array.from({ length: 12 }, () => ask('/api/preview', known, body)));
  const counts = [200, 429].map((code) => all.filter(({ status }) => status === code).length);
  expect(counts.reduce((sum, count) => sum + count)).toBe(12);
  expect(counts[0]).toBeGreaterThanOrEqual(4);
  expect(counts[1]).toBeGreaterThan(0);
  expect(all.find(({ status }) => status === 200)?.text).toContain(
    'more changes than this preview shows',
  );
  expect((await ask('/api/preview', known, few)).status).toBe(200);
});
