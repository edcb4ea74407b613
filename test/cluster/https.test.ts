// The HTTPS proxy with Traefik and Pebble, on three managers and a worker behind firewalls. The tests build on each other.

import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer, request, type RequestOptions } from 'node:https';
import type { AddressInfo, Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import type { ApiDomain } from '../../domain/model/api-domain.ts';
import { until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import {
  appService,
  loadTraefik,
  resultsDuring,
  through,
  TRAEFIK,
  visit,
} from '../support/https.ts';
import { countFrames } from '../support/network-hosts.ts';
import { Pebble, selfSigned } from '../support/pebble.ts';
import {
  containerOf,
  join,
  managersSeenBy,
  said,
  swarmOfManagers,
  untilManagers,
} from '../support/swarm-hosts.ts';
import { mustRun } from '../support/volumes.ts';

let hosts: Hosts;
let managers: readonly Host[];
let h1: Host;
let worker: Host;
let pebble: Pebble;

const at = (host: Host, site: string, path = '/'): RequestOptions =>
  through(host.ip, `https://${site}.example.org${path}`, pebble.rootFile);
const shopDuring = (work: () => Promise<unknown>, on = managers): Promise<readonly string[]> =>
  resultsDuring(
    on.map((host) => at(host, 'shop')),
    work,
  );
const routed = (site: string): string => `--label=natswarm.http.host=${site}.example.org`;
const onWorker = '--constraint=node.role==worker';
const update = (...args: string[]): Promise<string> =>
  h1.mustDocker('service', 'update', '--detach', '--no-resolve-image', ...args);
const proxies = (): Promise<string> => h1.mustDocker('service', 'ps', '--quiet', 'natswarm-proxy');

async function domain(site: string): Promise<ApiDomain | undefined> {
  const { body } = await h1.daemon.api('GET', '/natswarm/proxy/domains');
  return (body as readonly ApiDomain[]).find(({ ID }) => ID === `${site}.example.org`);
}

async function untilServed(target: RequestOptions, start: string, limitMs = 30_000): Promise<void> {
  let last = '';
  await until(async () => (last = await visit(target)).startsWith(start), limitMs, start).catch(
    () => expect(last).toBe(start),
  );
}

async function publish(site: string, ...flags: string[]): Promise<void> {
  await pebble.resolve(`${site}.example.org`, h1.ip);
  await h1.mustDocker(...appService(site, routed(site), ...flags));
  for (const host of managers) await untilServed(at(host, site), `200 ${site}`);
}

const untilShown = (service: string, format: string, value: string): Promise<void> =>
  until(
    async () =>
      said(await h1.docker('service', 'inspect', `--format=${format}`, service)) === value,
    90_000,
    `${service}: ${value}`,
  );

async function leaderFirst(): Promise<readonly [Host, Host, Host]> {
  const roles = await managersSeenBy(h1);
  return managers.toSorted(
    (a, b) => Number(roles[b.name] === 'Leader') - Number(roles[a.name] === 'Leader'),
  ) as [Host, Host, Host];
}

beforeAll(async () => {
  hosts = await startHosts(4);
  [managers, h1, worker] = [hosts.all.slice(0, 3), hosts.host(1), hosts.host(4)];
  pebble = new Pebble(hosts.dir, hosts.fabric);
  await Promise.all([
    hosts.loadImage(),
    hosts.startDaemons(),
    pebble.start(150),
    hosts.connectMachine(`nsh${process.pid}`),
    ...managers.map(loadTraefik),
  ]);
  await swarmOfManagers(managers);
  // only a plain swarm shows that the proxy encrypts the hop to an encrypted network by itself
  await managers[0]?.daemon.stopEncrypting();
  await join(worker, h1, 'worker');
}, 300_000);

afterAll(async () => {
  pebble.stop();
  await hosts.down();
});

test('every node serves a site with a valid certificate, HTTP/2 and the client’s address, and redirects HTTP', async () => {
  expect(said(await h1.docker(...appService('shop', routed('shop'))))).toContain(
    'natswarm proxy enable',
  );
  expect(await mustRun(h1, 'proxy', 'enable', ...pebble.flags, `--image=${TRAEFIK}`)).toContain(
    'The proxy is running',
  );
  await publish(
    'shop',
    '--mode=global',
    '--constraint=node.role==manager',
    '--update-order=start-first',
    '--update-monitor=1s',
  );
  for (const { ip } of hosts.all) {
    const curl = [
      'curl',
      '-sSL',
      '--cacert',
      pebble.rootFile,
      '--connect-to',
      `::${ip}:`,
      '-H',
      'X-Forwarded-For: 192.0.2.1',
      '-w',
      ' %{http_version}',
    ];
    expect(said(await hosts.outside([...curl, '-d', 'order', 'http://shop.example.org/a?b']))).toBe(
      `shop /a?b ${hosts.gateway} 2`,
    );
    expect(
      said(
        await hosts.outside([...curl, 'http://shop.example.org/.well-known/acme-challenge/abc']),
      ),
    ).toBe(`shop /.well-known/acme-challenge/abc ${hosts.gateway} 1.1`);
    expect(
      said(
        await hosts.outside([...curl, 'http://shop.example.org/.well-known/acme-challenge/<b>']),
      ),
    ).toMatch(/^shop /);
  }
  expect(await mustRun(h1, 'proxy', 'ls')).toMatch(
    /shop.example.org +\/ +shop:80 +ACME +20\S+ \(in .*\) +ok/,
  );
});

test('keys are only in the memory of proxy nodes, and the proxy has no Docker socket', async () => {
  const mounts = await h1.engine.mustDocker(
    'inspect',
    '--format={{range .Mounts}}{{.Destination}}={{.Source}} {{end}}',
    await containerOf(h1, 'natswarm-proxy'),
  );
  expect(mounts.replaceAll(/=\S+/g, '').split(' ').sort()).toEqual([
    '/etc/resolv.conf',
    '/run/natswarm',
  ]);
  const file = `${/natswarm=(\S+)/.exec(mounts)?.[1]}/routes.yml`;
  expect(said(await h1.exec(['sh', '-c', `stat -c %a ${file}; stat -fc %T ${file}`]))).toBe(
    '600\ntmpfs',
  );
  const [, line = ''] =
    /PRIVATE KEY-----\\n[^\\]+\\n([^\\]+)/.exec(said(await h1.exec(['cat', file]))) ?? [];
  expect(line).toHaveLength(64);
  expect(said(await h1.exec(['grep', '-rlF', line, `${h1.stateDir}/natswarm`]))).toBe('');
  expect((await worker.exec(['grep', '-rlsF', line, '/run'])).stdout).toBe('');
  expect(hosts.all.filter(({ daemon }) => daemon.log().includes(line))).toEqual([]);
});

test('no request fails and no WebSocket closes during five route changes', async () => {
  const before = await proxies();
  const headers = { host: 'shop.example.org', connection: 'Upgrade', upgrade: 'websocket' };
  const [, socket] = (await once(request({ ...at(h1, 'shop'), headers }).end(), 'upgrade')) as [
    unknown,
    Socket,
  ];
  expect(said(await h1.docker(...appService('api', routed('shop'))))).toContain(
    'already in use by service shop',
  );
  const results = await shopDuring(async () => {
    await h1.mustDocker(
      ...appService('api', routed('shop'), '--label=natswarm.http.path=/v0', onWorker),
    );
    for (let n = 1; n <= 5; n++) {
      await update(`--label-add=natswarm.http.path=/v${n}`, 'api');
      await untilServed(at(h1, 'shop', `/v${n}/x`), `200 api /v${n}/x`);
    }
  });
  expect(results).toEqual(['200 shop']);
  expect(await visit(at(h1, 'shop', '/v50'))).toMatch(/^200 shop/);
  socket.write('still here');
  expect(String(await once(socket, 'data'))).toBe('still here');
  socket.destroy();
  expect(await proxies()).toBe(before);
});

test('the hop to an encrypted network is encrypted, and an internal network stays internal', async () => {
  await h1.mustDocker(
    'network',
    'create',
    '--driver=overlay',
    '--opt=encrypted',
    '--internal',
    'vault',
  );
  await publish('bank', '--network=vault', onWorker);
  const frames = await countFrames(hosts);
  for (let n = 0; n < 50; n++) expect(await visit(at(h1, 'bank'))).toMatch(/^200 bank/);
  expect(await frames(7946)).toBeGreaterThanOrEqual(100);
  expect(await frames(4789)).toBeLessThan(50);
  const routes = await worker.engine.mustDocker(
    'exec',
    await containerOf(worker, 'bank'),
    'cat',
    '/proc/net/route',
  );
  expect(routes).not.toMatch(/^eth\d\t00000000/m);
  await h1.mustDocker('service', 'rm', 'bank');
});

test('routed services reach each other only through the proxy', async () => {
  await publish('blog', onWorker);
  const addressOf = async (host: Host, service: string): Promise<string> =>
    host.engine.mustDocker(
      'inspect',
      '--format={{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}',
      await containerOf(host, service),
    );
  const virtualIp = await h1.mustDocker(
    'service',
    'inspect',
    '--format={{(index .Endpoint.VirtualIPs 0).Addr}}',
    'shop',
  );
  const blog = await containerOf(worker, 'blog');
  const connects = async (host: string): Promise<boolean> => {
    const script = `require('net').connect(80, '${host}', () => process.exit(0)); setTimeout(() => process.exit(1), 2000)`;
    return (await worker.engine.docker('exec', blog, process.execPath, '-e', script)).code === 0;
  };
  const others = [
    await addressOf(worker, 'api'),
    await addressOf(h1, 'shop'),
    virtualIp.replace(/\/.*/, ''),
    'api',
  ];
  expect(await Promise.all([h1.ip, worker.ip, ...others].map(connects))).toEqual([
    true,
    true,
    false,
    false,
    false,
    false,
  ]);
  expect(
    await worker.engine.mustDocker('inspect', '--format={{.HostConfig.CapDrop}}', blog),
  ).toContain('NET_RAW');
});

test('no request fails during a start-first update to another port or a renewal, and one wakes a service that has scaled to zero meanwhile', async () => {
  await update(
    ...['min=0', 'max=2', 'idle=30s'].map((label) => `--label-add=natswarm.scale.${label}`),
    'blog',
  );
  const first = (await domain('shop'))?.ExpiresAt;
  // the renewal is due 50 s before the expiry, and the requests begin 25 s before that
  await sleep(Math.max(0, Date.parse(first as string) - 75_000 - Date.now()));
  const results = await shopDuring(async () => {
    await update(
      '--env-add=NAME=shop2',
      '--env-add=PORT=81',
      '--label-add=natswarm.http.port=81',
      'shop',
    );
    await untilShown('shop', '{{.UpdateStatus.State}}', 'completed');
    await until(async () => (await domain('shop'))?.ExpiresAt !== first, 110_000, 'the renewal');
  });
  expect(results).toEqual(['200 shop', '200 shop2']);
  await untilShown('blog', '{{.Spec.Mode.Replicated.Replicas}}', '0');
  expect(await visit(at(h1, 'blog'))).toMatch(/^200 blog/);
  await h1.mustDocker('service', 'rm', 'blog');
}, 300_000);

test('no new connection fails while the proxy itself is replaced', async () => {
  const replace = async (): Promise<void> => {
    await update('--force', 'natswarm-proxy');
    await untilShown('natswarm-proxy', '{{.UpdateStatus.State}}', 'completed');
  };
  expect(
    await resultsDuring(
      managers.map((host) => at(host, 'shop')),
      replace,
      false,
    ),
  ).toEqual(['200 shop2']);
});

test('a certificate from a secret is replaced without a restart, but not by a broken one', async () => {
  const [first, second] = [
    await selfSigned(hosts.dir, 'a', 'DNS:*.example.org'),
    await selfSigned(hosts.dir, 'b', 'DNS:own.example.org'),
  ];
  const file = `${hosts.dir}/own.pem`;
  writeFileSync(file, first.key + first.cert);
  await h1.mustDocker('secret', 'create', 'own', file);
  await h1.mustDocker(...appService('own', routed('own'), '--label=natswarm.http.certificate=own'));
  await untilServed({ ...at(h1, 'own'), ca: first.cert }, '200 own');
  writeFileSync(file, second.cert + first.key);
  await mustRun(h1, 'secret', 'update', 'own', file);
  await until(
    async () => /no certificate matches/.test((await domain('own'))?.Error ?? ''),
    10_000,
    'the error',
  );
  expect(await visit({ ...at(h1, 'own'), ca: first.cert })).toMatch(/^200 own/);
  writeFileSync(file, second.cert + second.key);
  await mustRun(h1, 'secret', 'update', 'own', file);
  await untilServed({ ...at(h1, 'own'), ca: second.cert }, '200 own');
  expect(pebble.log).not.toContain('own.example.org');
  await h1.mustDocker('service', 'rm', 'own');
});

test('wrong DNS, a closed port and a rate limit are explained, and other sites keep working', async () => {
  const machine = hosts.gateway.replace(/\d+$/, '253');
  const limited = createServer(await selfSigned(hosts.dir, 'limited', `IP:${machine}`), (_, res) =>
    res
      .writeHead(429, { 'retry-after': '7300' })
      .end('{"type":"urn:ietf:params:acme:error:rateLimited","detail":"too many orders"}'),
  );
  await once(limited.listen(0, machine).unref(), 'listening');
  const retry = async (): Promise<string> =>
    said(await h1.daemon.natswarm({}, 'proxy', 'retry', 'new.example.org'));
  const results = await shopDuring(async () => {
    await update(
      '--label-add=natswarm.http.host=new.example.org',
      '--label-rm=natswarm.http.path',
      'api',
    );
    expect(await retry()).toMatch(/cannot resolve new.example.org; create DNS records/);
    await pebble.resolve('new.example.org', hosts.gateway);
    expect(await retry()).toMatch(/cannot connect to port 80 of new.example.org; open that port/);
    expect((await h1.daemon.api('GET', '/metrics')).text).toMatch(
      /natswarm_domain_expiry_seconds\{domain="new.example.org",error="the CA cannot connect.*"\} 0/,
    );
    expect(said(await h1.doctor())).toContain('cannot connect to port 80');
    await pebble.resolve('new.example.org', worker.ip);
    expect(await retry()).toMatch(/The certificate of new.example.org expires on/);

    const directory = `https://${machine}:${(limited.address() as AddressInfo).port}/`;
    await mustRun(
      h1,
      'proxy',
      'enable',
      '--detach',
      `--acme-directory=${directory}`,
      `--acme-ca=${hosts.dir}/limited.crt`,
    );
    await until(async () => (await domain('new'))?.Error !== undefined, 10_000, 'the error');
    expect(await mustRun(h1, 'proxy', 'ls')).toMatch(
      /rate limit is reached.*too many orders.*Next attempt in 2 h/,
    );
    expect(await retry()).toContain('lasts until');
    await mustRun(h1, 'proxy', 'enable', '--detach', ...pebble.flags);
  });
  limited.close();
  expect(results).toEqual(['200 shop2']);
  expect(hosts.loggedErrors()).toEqual([]);
});

test('the certificate arrives although the leader is killed during the order', async () => {
  const [leader, other] = await leaderFirst();
  const containers = (): Promise<readonly string[]> =>
    Promise.all(['natswarm-proxy', 'shop'].map((name) => containerOf(leader, name)));
  const before = await containers();
  await pebble.resolve('late.example.org', other.ip);
  pebble.signalDns('SIGSTOP');
  await update('--label-add=natswarm.http.host=late.example.org', 'api');
  await until(() => pebble.log.includes('late.example.org'), 10_000, 'the validation');
  await leader.killDaemon();
  pebble.signalDns('SIGCONT');
  await untilServed(at(other, 'late'), '200 api', 90_000);
  await leader.startDaemon();
  await untilServed(at(leader, 'late'), '200 api');
  await untilManagers(managers);
  const states = [
    'service',
    'ps',
    '--filter=desired-state=running',
    '--format={{.CurrentState}}',
    'natswarm-proxy',
    'shop',
  ];
  await until(
    async () => (await h1.mustDocker(...states)).match(/Running/g)?.length === 6,
    30_000,
    'all tasks',
  );
  expect(await containers()).toEqual(before);
});

test('5 s after the leader loses power the others serve, and so does the last one without a quorum', async () => {
  const left = [...(await leaderFirst())];
  while (left.length > 1) {
    const lost = left.shift() as Host;
    // with idle connections to the lost host's task
    await shopDuring(() => sleep(500), left);
    await Promise.all([sleep(2_000), hosts.cut(lost).then(() => lost.powerOff())]);
    for (let round = 0; round < 10; round++)
      for (const result of await Promise.all(left.map((host) => visit(at(host, 'shop'), 3_000))))
        expect(result).toMatch(/^200 shop2/);
  }
});
