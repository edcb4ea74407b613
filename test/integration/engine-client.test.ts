// What an engine receives of dockerode's calls, and what becomes of its responses.

import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, beforeEach, expect, test } from '@jest/globals';
import { asBody, EngineClient } from '../../engine/engine-client.ts';
import { linesOf } from '../../lib/lines.ts';

type Respond = (response: ServerResponse) => unknown;

let dir: string;
let client: EngineClient;
let respond: Respond;
let received: string[];
const server = createServer((request, response) => {
  const take = async (message: IncomingMessage): Promise<void> => {
    const body = await text(message);
    received.push(`${message.method} ${decodeURIComponent(message.url ?? '')} ${body}`.trim());
    respond(response);
  };
  void take(request);
});

beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), 'natswarm-client-'));
  await once(server.listen(join(dir, 'engine.sock')), 'listening');
  client = new EngineClient(join(dir, 'engine.sock'));
});
beforeEach(() => {
  received = [];
  respond = (response) => response.end('{"Id":"c1"}');
});
afterAll(async () => {
  client.close();
  server.close();
  await rm(dir, { recursive: true });
});

test('options are in the query or in the body, as the engine expects them', async () => {
  const { docker } = client;
  const { id } = await docker.createContainer(asBody({ Image: 'web' }, { name: 'web.1' }));
  expect(id).toBe('c1');
  const container = docker.getContainer(id);
  await container.start();
  await container.stop({ t: 3 });
  await docker.createImage({ base64: 'abc' }, { fromImage: 'web' });
  await container.inspect({ abortSignal: new AbortController().signal });
  await container.remove({ force: true, v: true });
  await docker.listContainers({ all: true, filters: { label: ['a=b'] } });
  await docker.createNetwork(asBody({ Name: 'net' }));
  await docker.getNetwork('net').disconnect({ Container: 'c1', Force: true });
  expect(received).toEqual([
    'POST /v1.48/containers/create?name=web.1 {"Image":"web"}',
    'POST /v1.48/containers/c1/start?',
    'POST /v1.48/containers/c1/stop?t=3',
    'POST /v1.48/images/create?fromImage=web',
    'GET /v1.48/containers/c1/json?',
    'DELETE /v1.48/containers/c1?force=true&v=true',
    'GET /v1.48/containers/json?all=true&filters={"label":["a=b"]}',
    'POST /v1.48/networks/create? {"Name":"net"}',
    'POST /v1.48/networks/net/disconnect? {"Container":"c1","Force":true}',
  ]);
});

test('an error has the engine’s status and text', async () => {
  respond = (response) => response.writeHead(409).end('{"message":"in use"}');
  const failed = client.docker.getNetwork('net').remove();
  await expect(failed).rejects.toMatchObject({ status: 409, message: 'in use', retryable: false });
});

test('a stream is passed on as it comes, and ends with its signal', async () => {
  respond = (response) => response.write('{"a":1}\n{"b":2}\n');
  const scope = new AbortController();
  const lines = linesOf(await client.docker.getEvents({ abortSignal: scope.signal }));
  expect([(await lines.next()).value, (await lines.next()).value]).toEqual(['{"a":1}', '{"b":2}']);
  const rest = lines.next();
  scope.abort();
  await expect(rest).rejects.toThrow();
});

test.each<[string, Respond]>([
  ['before the response', (response) => response.destroy()],
  [
    'within the response',
    (response) => {
      response.writeHead(200, { 'content-length': 100 });
      response.write('{"half":', () => response.destroy());
    },
  ],
])('an engine that dies %s is away', async (_, die) => {
  respond = die;
  await expect(client.docker.info()).rejects.toMatchObject({ retryable: true });
});

test.each([
  ['/images/create', 503, 'error from registry: service unavailable'],
  ['/images/create', 500, 'token: unavailable'],
  ['/distribution/web/json', 500, 'the registry is shutting down'],
  ['/auth', 500, 'context canceled'],
])(
  'an error of %s with %i "%s" is the engine’s end only if another call fails too',
  async (path, status, message) => {
    const failure = (otherStatus: number): Promise<unknown> => {
      respond = (response) =>
        response
          .writeHead(received.at(-1)?.includes(path) ? status : otherStatus)
          .end(JSON.stringify({ message }));
      return client.send({ method: 'POST', path }).catch((error: unknown) => error);
    };
    expect(await failure(404)).toMatchObject({ status, message, retryable: false });
    expect(await failure(503)).toMatchObject({ status, message, retryable: true });
  },
);
