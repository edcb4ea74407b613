// The options of routes and of the proxy, as visitors see them, and a proxy of 60a07b41 beside them.

import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { until } from '../support/engine.ts';
import type { Host } from '../support/hosts.ts';
import { appService, visit } from '../support/https.ts';
import { selfSigned } from '../support/pebble.ts';
import { siteApp, SiteSwarm } from '../support/sites.ts';
import { said } from '../support/swarm-hosts.ts';
import { range } from '../support/tier.ts';
import { mustRun, shellIn } from '../support/volumes.ts';

let swarm: SiteSwarm;
let manager: Host;
let output: string;

const ann = { authorization: `Basic ${btoa('ann:secret')}` };
const enable = (...flags: string[]): Promise<string> =>
  mustRun(manager, 'proxy', 'enable', ...flags);
const statusOf = async (...args: Parameters<SiteSwarm['get']>) => (await swarm.get(...args)).status;
const sent = (body: string) =>
  JSON.parse(body.replace(/^.*? \{/, '{')) as { task: string; headers: Record<string, string> };

async function overHttp(path: string, headers: Record<string, string>): Promise<string> {
  const asked = request({ host: manager.ip, path, headers, agent: false }).end();
  const [response] = (await once(asked, 'response')) as [IncomingMessage];
  return `${response.statusCode} ${await text(response)}`;
}

async function createUsers(): Promise<void> {
  const { dir } = swarm.hosts;
  writeFileSync(`${dir}/users`, `ann:${await shellIn(dir, 'openssl passwd -apr1 secret')}\n`);
  await manager.mustDocker('secret', 'create', 'users', `${dir}/users`);
}

beforeAll(async () => {
  swarm = await SiteSwarm.create(2);
  ({ manager } = swarm);
  await swarm.start();
  await createUsers();
  const { cert: CERT, key: KEY } = await selfSigned(swarm.hosts.dir, 'backend', 'DNS:backend');
  const placement = { constraints: ['node.role==manager'] };
  const routes = {
    host: 'shop.example.org',
    'redirect-from': 'www.example.org',
    hsts: 'true',
    compress: 'true',
    sticky: 'true',
    'admin.path': '/admin',
    'admin.auth': 'users',
    'office.path': '/office',
    'office.allow': '192.0.2.0/24',
    'api.path': '/api',
    'api.strip-prefix': 'true',
    'api.allow': swarm.visitorAddress,
  };
  const labels = { 'traefik.http.middlewares.a.ipallowlist.sourcerange': '192.0.2.0/24' };
  const services = {
    web: siteApp(routes, {}, { deploy: { replicas: 2, placement, labels } }),
    tls: siteApp(
      { host: 'tls.example.org', scheme: 'https', port: '3000' },
      { SERVER: 'https', CERT, KEY },
    ),
    open: siteApp({ host: 'open.example.org' }),
    paths: siteApp({
      host: 'paths.example.org',
      probe: '/health?full=1',
      'user.path': '/@user',
      'user.strip-prefix': 'true',
      'cafe.path': '/caf%C3%A9',
      'cafe.strip-prefix': 'true',
      'staff.path': '/@staff/c++/%C3%A9t%C3%A9',
      'staff.auth': 'users',
    }),
    grpc: siteApp({ host: 'grpc.example.org', scheme: 'h2c' }, { SERVER: 'h2c' }),
  };
  output = await swarm.mustDeploy('shop', { services });
}, 300_000);
afterAll(() => swarm.stop());

test('deploy prints each route, and warns about Traefik’s labels', () => {
  for (const line of [
    'shop.example.org/admin',
    'https://paths.example.org/caf%C3%A9',
    'https://www.example.org/ redirects to shop.example.org',
    'natswarm.http.allow for ipallowlist',
  ])
    expect(output).toContain(line);
});

test('redirects, HSTS, compression, prefixes, protocols and sticky sessions', async () => {
  expect(await swarm.get('www', '/a?b=$1')).toMatchObject({
    status: 301,
    headers: { location: 'https://shop.example.org/a?b=$1' },
  });
  const { headers } = await swarm.get('shop', '/large', { 'accept-encoding': 'gzip' });
  expect(headers).toMatchObject({
    'strict-transport-security': 'max-age=31536000',
    'content-encoding': 'gzip',
  });
  expect((await swarm.get('shop', '/api/users')).text).toMatch(/^web \/users .*prefix":"\/api"/);
  expect([await statusOf('tls'), await statusOf('grpc')]).toEqual([200, 200]);
  const tasksWith = async (cookie: string): Promise<number> => {
    const visits = await Promise.all(range(0, 6).map(() => swarm.get('shop', '/', { cookie })));
    return new Set(visits.map((one) => sent(one.text).task)).size;
  };
  const [cookie = ''] = headers['set-cookie']?.[0]?.split(';') ?? [];
  expect([await tasksWith('a=b'), await tasksWith(cookie)]).toEqual([2, 1]);
});

test('restrictions cover other spellings of a path, and ignore forged headers', async () => {
  for (const path of [
    '/admin',
    '/ADMIN/x',
    '//admin',
    '/x/../admin',
    '/%61dmin',
    '/admin;x',
    '/admin%2Fx',
  ])
    expect([path, await statusOf('shop', path)]).toEqual([path, 401]);
  for (const path of [
    '/.%2Fadmin',
    '/x/..%2Fadmin',
    '/x/%2e%2e%2fadmin',
    '/x/..;/admin',
    '/x/..%5Cadmin',
  ])
    expect([path, await statusOf('shop', path)]).toEqual([path, 403]);
  for (const path of ['/;x/admin', '/%5Cadmin', '/%2F/admin'])
    expect([path, await statusOf('shop', path)]).toEqual([path, 401]);
  expect(await statusOf('shop', '/files/a%2F.b')).toBe(200);
  expect(await statusOf('shop', '/administration')).toBe(200);
  expect(await statusOf('shop', '/admin', { authorization: `Basic ${btoa('ann:wrong')}` })).toBe(
    401,
  );
  expect(
    sent((await swarm.get('shop', '/admin', ann)).text).headers['authorization'],
  ).toBeUndefined();
  expect(await statusOf('shop', '/office', { 'x-forwarded-for': '192.0.2.1' })).toBe(403);
  expect(await overHttp('/', { host: 'shop.example.org', 'x-forwarded-proto': 'https' })).toMatch(
    /^301/,
  );
  expect(
    await visit({ ...swarm.at('shop'), headers: { host: 'version.natswarm.invalid' } }),
  ).toMatch(/^(404|421)/);
});

test('paths with delimiters and percent-encoding are routed and restricted in each spelling', async () => {
  for (const path of ['/@user/x', '/%40user/x', '/caf%C3%A9/x', '/caf%c3%a9/x'])
    expect([path, (await swarm.get('paths', path)).text]).toEqual([
      path,
      expect.stringMatching(/^web \/x /),
    ]);
  expect((await swarm.get('paths', '/@username')).text).toMatch(/^web \/@username /);
  for (const path of ['/@staff/c++/%C3%A9t%C3%A9', '/%40STAFF/c%2b%2B/%C3%89T%C3%89/x'])
    expect([path, await statusOf('paths', path)]).toEqual([path, 401]);
  expect(await manager.mustDocker('service', 'logs', 'shop_paths')).toContain(
    'HEAD /health?full=1',
  );
});

test('without its secret, a route refuses everyone', async () => {
  await manager.mustDocker('secret', 'rm', 'users');
  await until(async () => (await statusOf('shop', '/admin', ann)) === 503, 10_000, 'the refusal');
  expect([await statusOf('shop', '/admin'), await statusOf('shop')]).toEqual([503, 200]);
  expect((await swarm.domain('shop'))?.Error).toContain('secret users not found');
  await createUsers();
  await swarm.untilStatus('shop', 'ok');
});

test('a deploy creates the secrets that only labels name', async () => {
  const file = `${swarm.hosts.dir}/staff.txt`;
  writeFileSync(file, `bob:${await shellIn(swarm.hosts.dir, 'openssl passwd -apr1 secret')}\n`);
  const web = siteApp({
    host: 'staff.example.org',
    auth: 'users',
    'b.path': '/b',
    'b.auth': 'named',
  });
  const secrets = { users: { file }, named: { file, name: 'staff_v2' } };
  await swarm.mustDeploy('staff', { services: { web }, secrets });
  const bob = { authorization: `Basic ${btoa('bob:secret')}` };
  for (const path of ['/', '/b'])
    expect([await statusOf('staff', path, bob), await statusOf('staff', path, ann)]).toEqual([
      200, 401,
    ]);
  await manager.mustDocker('service', 'rm', 'staff_web');
});

test('a CA whose requests arrive over HTTPS gets its response, and other tokens reach the application', async () => {
  const cdn = createServer(({ url }, response) => {
    const target = { ...swarm.at('cdn', url), method: 'GET', rejectUnauthorized: false };
    void visit(target).then((result) => response.end(result.replace(/^200 /, '')));
  });
  await once(cdn.listen(80, swarm.visitorAddress), 'listening');
  try {
    await swarm.pebble.resolve('cdn.example.org', swarm.visitorAddress);
    await manager.mustDocker(...appService('cdn', '--label=natswarm.http.host=cdn.example.org'));
    await swarm.untilStatus('cdn', 'ok');
  } finally {
    cdn.close().closeAllConnections();
  }
  const path = '/.well-known/acme-challenge/abc';
  expect(await visit(swarm.at('cdn', path))).toMatch(`200 cdn ${path}`);
  await manager.mustDocker('service', 'rm', 'cdn');
});

test('behind a trusted load balancer there is no redirect loop, and allowlists see its clients', async () => {
  const argsOf = () =>
    manager.mustDocker(
      'service',
      'inspect',
      '--format={{join .Spec.TaskTemplate.ContainerSpec.Args " "}}',
      'natswarm-proxy',
    );
  await manager.mustDocker(
    'service',
    'update',
    '--quiet',
    `--args=${await argsOf()} --log.level=WARN`,
    'natswarm-proxy',
  );
  await enable(
    `--trusted-proxy=${swarm.visitorAddress}`,
    '--health-path=/up',
    '--access-log',
    '--idle-timeout=1m',
  );
  expect(await argsOf()).toMatch(/--log.level=WARN .*idletimeout=60s/);
  await swarm.untilStatus('shop', 'ok');
  const from = (client: string) => ({
    host: 'shop.example.org',
    'x-forwarded-proto': 'https',
    'x-forwarded-for': client,
  });
  expect(await overHttp('/office', from('192.0.2.1'))).toMatch(
    /^200 web .*"x-forwarded-proto":"https"/,
  );
  expect(await overHttp('/office', from('192.0.2.1, 198.51.100.1'))).toMatch(/^403/);
  expect(await overHttp('/admin', from('192.0.2.1'))).toMatch(/^401/);
  expect(await statusOf('shop', '/office', from('192.0.2.1'))).toBe(200);
  expect([await statusOf('shop', '/office'), await statusOf('shop', '/api')]).toEqual([403, 200]);
  expect(await overHttp('/', { host: 'shop.example.org' })).toMatch(/^301/);
  expect(await overHttp('/up', {})).toBe('200 OK');
  expect((await swarm.get('shop', '/up')).text).toMatch(/^web/);
  expect(await manager.mustDocker('service', 'logs', 'natswarm-proxy')).toContain('GET /office');
}, 180_000);

test('doctor reports an old image', async () => {
  await manager.engine.mustDocker('tag', 'traefik:v3', 'traefik:v3.1');
  expect(said(await manager.doctor())).not.toContain('older than this release');
  await enable('--image=traefik:v3.1', '--detach');
  expect(said(await manager.doctor())).toContain(
    'runs traefik:v3.1, which is older than this release',
  );
});
