// Updates behind the proxy, with slow requests and streams. The applications exit at once on SIGTERM unless they are GRACEFUL.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import type { Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { until } from '../support/engine.ts';
import { resultsAtRate, visit, withHeaders } from '../support/https.ts';
import { siteProject as project, SiteSwarm, startFirst } from '../support/sites.ts';
import { said } from '../support/swarm-hosts.ts';
import { range } from '../support/tier.ts';

let swarm: SiteSwarm;

beforeAll(async () => {
  swarm = await SiteSwarm.create(2);
  await swarm.start();
}, 180_000);
afterAll(() => swarm.stop());

const remove = (...stacks: string[]) => swarm.manager.mustDocker('stack', 'rm', ...stacks);
const slowly = (site: string, ms: number) => visit(swarm.at(site, `/sleep/${ms}`), ms + 100_000);

/** Resolves when it is open. `closed` resolves when the other side has closed it. */
async function webSocket(site: string): Promise<{ socket: Socket; closed: Promise<unknown> }> {
  const headers = { connection: 'Upgrade', upgrade: 'websocket' };
  const socket = await new Promise<Socket>((resolve, reject) => {
    request(withHeaders(swarm.at(site), headers))
      .on('upgrade', (_, upgraded: Socket) => resolve(upgraded.on('error', () => undefined)))
      .on('response', ({ statusCode }) => reject(new Error(`status ${statusCode}`)))
      .on('error', reject)
      .end();
  });
  const pings = setInterval(() => socket.write('ping'), 1_000);
  const closed = new Promise((resolve) => socket.resume().on('close', resolve));
  return { socket, closed: closed.finally(() => clearInterval(pings)) };
}

async function upload(site: string): Promise<string> {
  const sent = request({ ...swarm.at(site), method: 'PUT' });
  const response = once(sent, 'response') as Promise<[IncomingMessage]>;
  const sending = async (): Promise<void> => {
    for (const _ of range(0, 12)) await sleep(500, sent.write('x'.repeat(100_000)));
    sent.end();
  };
  const [[answer]] = await Promise.all([response, sending()]);
  const body = await text(answer);
  return body.includes('"bytes":1200000') ? '200' : `${answer.statusCode} ${body}`;
}

/** The distinct results of each kind of visitor while updates replace three tasks. */
async function replaceThreeTasks(order: string, replicas: number): Promise<readonly string[]> {
  const site = `${order.replace('-', '')}${replicas}`;
  const deploy = { replicas, update_config: { order, monitor: '1s' } };
  // The slowest request ends 5 s before this limit. The next test has the default limit.
  const version = (NAME: string) => project(site, { NAME }, { deploy }, { drain: '15s' });
  await swarm.mustDeploy(site, version('web'));
  const end = new AbortController();
  const ended = once(end.signal, 'abort');
  const visitors = {
    quick: () => sleep(50).then(() => slowly(site, 10)),
    slow: () => slowly(site, 4_000),
    slowest: () => slowly(site, 10_000),
    upload: () => upload(site),
    websocket: async () => {
      const { socket, closed } = await webSocket(site);
      await Promise.race([closed, ended]);
      socket.destroy();
      return '101';
    },
  };
  const results = new Set<string>();
  const visiting = Object.entries(visitors).map(async ([kind, next]) => {
    while (!end.signal.aborted)
      results.add(`${kind} ${(await next().catch(String)).replace(/^200 .*/, '200')}`);
  });
  try {
    for (const count of range(0, 3 / replicas)) await swarm.mustDeploy(site, version(`v${count}`));
  } finally {
    end.abort();
    await Promise.all(visiting);
  }
  await remove(site);
  return [...results].sort();
}

test('updates lose no request, with one and three replicas, in both orders, beside a CPU load', async () => {
  const load = spawn(process.execPath, [
    '-e',
    'for (const end = Date.now() + 9e5; Date.now() < end; );',
  ]);
  try {
    const all = await Promise.all(
      ['start-first', 'stop-first'].flatMap((order) =>
        [1, 3].map((n) => replaceThreeTasks(order, n)),
      ),
    );
    const good = ['quick 200', 'slow 200', 'slowest 200', 'upload 200', 'websocket 101'];
    expect(all).toEqual([good, good, good, good]);
  } finally {
    load.kill();
  }
});

test('streams are closed, so an application that waits for its connections holds up no request', async () => {
  const graceful = (NAME: string) =>
    project('chat', { NAME, GRACEFUL: '1' }, { stop_grace_period: '90s' });
  await swarm.mustDeploy('chat', graceful('a'));
  const [{ closed }, [events]] = await Promise.all([
    webSocket('chat'),
    once(request(swarm.at('chat', '/events')).end(), 'response') as Promise<[IncomingMessage]>,
  ]);
  const order: string[] = [];
  void closed.then(() => order.push('websocket'));
  events.resume().on('error', () => order.push('events'));
  const slow = slowly('chat', 25_000).finally(() => order.push('request'));
  const results = await resultsAtRate(swarm.at('chat'), 5, () =>
    swarm.mustDeploy('chat', graceful('b')),
  );
  expect(Object.keys(results).sort()).toEqual(['200 a', '200 b']);
  expect(await slow).toMatch(/^200 a/);
  // an event stream looks like a response until it is older than the drain limit
  expect(order).toEqual(['websocket', 'request', 'events']);
  const ended = await swarm.manager.mustDocker(
    'service',
    'ps',
    '-qfdesired-state=shutdown',
    'chat_web',
  );
  const exitCode = ['inspect', '--format={{.Status.ContainerStatus.ExitCode}}', ended];
  expect(await swarm.manager.mustDocker(...exitCode)).toBe('0');
  await remove('chat');
});

test('a drain does not wait for natswarm’s own request, which stays open for a minute', async () => {
  const version = (NAME: string) => project('deaf', { NAME, STALL: '900000' }, {}, { drain: '5m' });
  await swarm.mustDeploy('deaf', version('a'));
  const began = performance.now();
  await swarm.mustDeploy('deaf', version('b'));
  expect(performance.now() - began).toBeLessThan(45_000);
  await remove('deaf');
});

test('the label changes the limit of the very update that adds it, and the drain is not part of --timeout', async () => {
  await Promise.all(['long', 'short'].map((site) => swarm.mustDeploy(site, project(site))));
  const [long, short] = [slowly('long', 75_000), slowly('short', 25_000)];
  await Promise.all(['long', 'short'].map((site) => swarm.untilLogged(site, '/sleep')));
  const results = await resultsAtRate(swarm.at('long'), 2, () =>
    Promise.all([
      swarm.mustDeploy(
        'long',
        project('long', { NAME: 'b' }, {}, { drain: '2m' }),
        '--timeout=45s',
      ),
      swarm.mustDeploy('short', project('short', { NAME: 'b' }, {}, { drain: '2s' })),
    ]),
  );
  expect([await long, await short]).toEqual([expect.stringMatching(/^200 web/), '502 Bad Gateway']);
  expect(Object.keys(results).sort()).toEqual(['200 b', '200 web']);
  const wrong = await swarm.deploy('long', project('long', {}, {}, { drain: 'soon' }));
  expect(wrong).toEqual({
    code: 1,
    output: expect.stringContaining('natswarm.http.drain must be'),
  });
  await remove('long', 'short');
});

test('a task waits for a proxy that has not dropped it yet', async () => {
  const { manager } = swarm;
  await swarm.mustDeploy('late', project('late', {}, startFirst));
  const proxy = await manager.engine.mustDocker('ps', '-qfname=natswarm-proxy');
  const old = async (): Promise<string> =>
    manager.mustDocker(
      'service',
      'ps',
      '-fdesired-state=shutdown',
      '--format={{.CurrentState}}',
      'late_web',
    );
  await manager.engine.mustDocker('pause', proxy);
  await manager.mustDocker('service', 'update', '--detach', '--force', 'late_web');
  await until(async () => (await old()) !== '', 30_000, 'the new task');
  // twice the time that an idle task gets
  await sleep(6_000);
  expect(await old()).toMatch(/^Running/);
  await manager.engine.mustDocker('unpause', proxy);
  await until(async () => (await old()).startsWith('Shutdown'), 30_000, 'the old task');
  await remove('late');
});

test('with HTTP/2 behind the proxy, responses arrive whole, also when they were held, and no other protocol takes over', async () => {
  const h2c = (environment: object, fields = {}) =>
    project('grpc', { SERVER: 'h2c', ...environment }, fields, { scheme: 'h2c' });
  await swarm.mustDeploy('grpc', h2c({ NAME: 'a' }));
  const results = await resultsAtRate(swarm.at('grpc'), 100, () =>
    swarm.mustDeploy('grpc', h2c({ NAME: 'b', DELAY: '2000' })),
  );
  expect(Object.keys(results).sort()).toEqual(['200 a', '200 b']);
  for (const environment of [{ STALL: '900000' }, { SERVER: 'http' }]) {
    const { code, output } = await swarm.deploy(
      'grpc',
      h2c(environment, startFirst),
      '--timeout=15s',
    );
    expect([code, output]).toEqual([
      1,
      expect.stringContaining('does not respond to HEAD / over h2c'),
    ]);
    expect(await visit(swarm.at('grpc'))).toMatch(/^200 b/);
  }
  const changed = await resultsAtRate(swarm.at('grpc'), 20, () =>
    swarm.mustDeploy('grpc', project('grpc', { NAME: 'c' }, startFirst)),
  );
  expect(Object.keys(changed).sort()).toEqual(['200 b', '200 c']);
  await remove('grpc');
});

test('proxy enable says so if no node can run the proxy', async () => {
  const { manager } = swarm;
  await manager.mustDocker('node', 'update', '--availability=drain', manager.name);
  const result = await manager.daemon.natswarm({}, 'proxy', 'enable');
  expect([result.code, said(result)]).toEqual([
    1,
    expect.stringContaining('no node can run the proxy'),
  ]);
});
