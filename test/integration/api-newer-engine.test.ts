import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { join } from 'node:path';
import { requestJson, engineHost } from '../../client/daemon-request.ts';
import { EngineClient } from '../../engine/engine-client.ts';
import { engineUsage } from '../../engine/engine-usage.ts';
import { ask, FakeSwarm, type Front, startFront } from '../support/api.ts';
import { FakeEngine } from '../support/http-engine.ts';

const newest = [1, 52] as const;
const oldest = [1, 44] as const;
const versionOfEngine = {
  Platform: { Name: 'Docker Engine - Community' },
  Version: '29.0.0',
  ApiVersion: newest.join('.'),
  MinAPIVersion: oldest.join('.'),
  Components: [
    {
      Name: 'Engine',
      Version: '29.0.0',
      Details: { ApiVersion: newest.join('.'), MinAPIVersion: oldest.join('.') },
    },
    { Name: 'containerd', Version: '2.1.5', Details: { GitCommit: 'abc' } },
    { Name: 'other' },
  ],
};

let front: Front;
const engine = new FakeEngine();

beforeAll(async () => {
  // Docker Engine 29, as far as versions of its API go
  engine.handle = (req, res) => {
    req.resume();
    res.setHeader('Api-Version', newest.join('.')).setHeader('Server', 'Docker/29.0.0 (linux)');
    const [, minor] = /^\/v1\.([0-9]+)\//.exec(req.url ?? '') ?? [];
    if (minor !== undefined && (Number(minor) > newest[1] || Number(minor) < oldest[1]))
      res.writeHead(400).end('{"message":"client version is too old or too new"}');
    else res.end(JSON.stringify(req.url?.endsWith('/version') ? versionOfEngine : []));
  };
  front = await startFront(new FakeSwarm());
  await engine.listen(join(front.dir, 'engine.sock'));
});
afterAll(async () => {
  await front.stop();
  await engine.stop();
});

test.each(['', '/v1.44', '/v1.51'])(
  'a client that takes its version from %s/version is served',
  async (prefix) => {
    const { status, text } = await ask(front.socket, 'GET', `${prefix}/version`);
    expect(status).toBe(200);
    const answer = JSON.parse(text) as typeof versionOfEngine;
    const [own, ...others] = versionOfEngine.Components;
    expect(answer).toEqual({
      ...versionOfEngine,
      ApiVersion: '1.51',
      Components: [{ ...own, Details: { ...own?.Details, ApiVersion: '1.51' } }, ...others],
    });
    for (const path of ['services', 'nodes', 'containers/json'])
      expect((await ask(front.socket, 'GET', `/v${answer.ApiVersion}/${path}`)).status).toBe(200);
    const ping = await ask(front.socket, 'GET', '/_ping');
    expect(ping.headers['api-version']).toBe(answer.ApiVersion);
  },
);

test.each([
  ['1.53', '/v1.48'],
  ['1.41', '/v1.41'],
])('natswarm’s own requests to an engine with API %s name a version', async (offered, prefix) => {
  const [other, socket] = [new FakeEngine(), join(front.dir, `${offered}.sock`)];
  other.handle = (_, res) => res.setHeader('Api-Version', offered).end('{"DockerRootDir":"/none"}');
  await other.listen(socket);
  const client = new EngineClient(socket);
  await Promise.all([
    engineUsage(client),
    requestJson(engineHost(socket), { method: 'GET', path: '/nodes' }),
  ]);
  client.close();
  await other.stop();
  expect(other.seen.map((line) => line.replace(/^GET |\?.*/g, '')).sort()).toEqual(
    ['/_ping', `${prefix}/nodes`, '/v1.48/info', '/v1.48/system/df'].sort(),
  );
});
