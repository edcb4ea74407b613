// Applications as they are, behind a proxy on a manager: ports, updates, moves and faults. The tests build on each other.

import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, createSecureContext, type TLSSocket } from 'node:tls';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { Random } from '../../simulation/random.ts';
import { until } from '../support/engine.ts';
import type { Host } from '../support/hosts.ts';
import { appService, resultsAtRate, visit } from '../support/https.ts';
import { selfSigned } from '../support/pebble.ts';
import { shortened, shortWaits } from '../support/short-waits.ts';
import { siteApp, SiteSwarm } from '../support/sites.ts';
import { containerOf, said } from '../support/swarm-hosts.ts';
import { range } from '../support/tier.ts';
import { mustRun } from '../support/volumes.ts';

let swarm: SiteSwarm;
let manager: Host;
let worker: Host;

const onWorker = { deploy: { placement: { constraints: ['node.role==worker'] } } };
const hostOf = (site: string) => ({ host: `${site}.example.org` });
const update = (...args: string[]): Promise<string> =>
  manager.mustDocker('service', 'update', '--detach', '--no-resolve-image', ...args);

beforeAll(async () => {
  swarm = await SiteSwarm.create(2, shortWaits);
  [manager, worker] = [swarm.manager, swarm.hosts.host(2)];
  await swarm.start();
}, 180_000);
afterAll(() => swarm.stop());

test('six services that listen on $HOSTNAME work, for the proxy and for each other', async () => {
  const names = range(0, 6).map((n) => `n${n}`);
  const services = names.map((NAME) => [
    NAME,
    siteApp(hostOf(NAME), { NAME, BIND: 'hostname' }, onWorker),
  ]);
  await swarm.mustDeploy('six', { services: Object.fromEntries(services) });
  const container = await containerOf(worker, 'six_n0');
  for (const name of names) {
    expect(await visit(swarm.at(name))).toMatch(`200 ${name} /`);
    // unlike busybox' wget, it also tries IPv4 if the name has both families
    const script = `fetch('http://${name}:3000/').then((r) => r.text()).then(console.log)`;
    const get = ['exec', container, process.execPath, '-e', script];
    expect(await worker.engine.mustDocker(...get)).toMatch(`${name} /`);
  }
  await manager.mustDocker('stack', 'rm', 'six');
}, 180_000);

test('dead routes fail their deploys, a rollout keeps the old task, an upload of 75 s arrives, and only a request wakes a service', async () => {
  const labels = {
    'natswarm.scale.min': '0',
    'natswarm.scale.max': '1',
    'natswarm.scale.idle': `${shortened(35_000)}ms`,
  };
  const nap = siteApp(hostOf('nap'), { DELAY: `${shortened(48_000)}` }, { deploy: { labels } });
  const sleepThroughChecks = async (): Promise<void> => {
    await swarm.mustDeploy('nap', { services: { web: nap } });
    await swarm.untilStatus('nap', 'sleeping', 120_000);
    // longer than the time between two checks
    await sleep(shortened(35_000));
    expect((await swarm.domain('nap'))?.Status).toBe('sleeping');
  };
  const deploy = { update_config: { order: 'start-first' } };
  const live = (environment = {}) => ({
    services: { web: siteApp(hostOf('live'), environment, { deploy }) },
  });
  await swarm.mustDeploy('live', live());
  const upload = request({ ...swarm.at('live'), method: 'PUT' });
  const sending = (async () => {
    for (const _ of range(0, 75)) await sleep(1_000, upload.write('x'.repeat(1_000)));
    upload.end();
  })();
  const response = once(upload, 'response') as Promise<[IncomingMessage]>;
  // The listeners count as settled after a minute. The rest is for the start of the tasks.
  const afterSettling = `--timeout=${shortened(60_000) + 40_000}ms`;
  const [first, next, local, other] = await Promise.all([
    swarm.deploy(
      'dead',
      {
        services: { web: siteApp(hostOf('dead'), { BIND: '127.0.0.1' }, { expose: [] }) },
      },
      afterSettling,
    ),
    swarm.deploy('live', live({ PORT: '4000', NAME: 'next' }), afterSettling),
    // no timeout has to end this one
    swarm.deploy('local', { services: { web: siteApp(hostOf('local'), { BIND: '127.0.0.1' }) } }),
    swarm.deploy(
      'db',
      { services: { db: siteApp(hostOf('db'), { SERVER: 'tcp' }) } },
      '--rollback-on-failure',
    ),
    sleepThroughChecks(),
  ]);
  expect([first.code, next.code, local.code, other.code]).toEqual([1, 1, 1, 1]);
  expect(local.output).toContain('the route needs 0.0.0.0:3000; make it listen on 0.0.0.0');
  expect(first.output.match(/.*https:.*/g)).toEqual(['  Failing: https://dead.example.org/']);
  const reason = 'dead_web listens on 127.0.0.1:3000, but the route needs 0.0.0.0:80';
  for (const output of [
    first.output,
    await mustRun(manager, 'proxy', 'ls'),
    said(await manager.doctor()),
  ])
    expect(output).toContain(reason);
  expect(await visit(swarm.at('dead'))).toMatch(/^503/);
  expect(next.output).toContain('listens on 0.0.0.0:4000, but the route needs 0.0.0.0:3000');
  expect(other.output).toMatch(/gets no http response from .*db was rolled back/s);
  await sending;
  expect(await text((await response)[0])).toMatch(/^web .*"bytes":75000/);
  await update('--label-add=natswarm.http.port=4000', 'live_web');
  await until(
    async () => (await visit(swarm.at('live'))).startsWith('200 next'),
    30_000,
    'the new task',
  );
  // the request waits for a start that outlasts the idle time
  expect(await visit(swarm.at('nap'), 90_000)).toMatch(/^200 web/);
  await manager.mustDocker('stack', 'rm', 'dead', 'local', 'live', 'nap');
}, 300_000);

test('after each change of a route, the status says what a request gets', async () => {
  const random = new Random(61, 'routes');
  await swarm.mustDeploy('mix', { services: { web: siteApp(hostOf('mix')) } });
  const changes = [
    '--label-add=natswarm.http.scheme=h2c --label-add=natswarm.http.port=3000',
    '--label-add=natswarm.http.scheme=http',
    '--label-add=natswarm.http.scheme=https --label-add=natswarm.http.port=3000',
    '--env-add=SERVER=h2c',
    '--env-add=SERVER=http',
    '--replicas=0',
    '--replicas=2',
  ];
  const seen = new Set<string | undefined>();
  for (const change of [
    ...range(0, 8).map(() => random.pick(changes)),
    ...changes.slice(0, 2),
    ...changes.slice(4),
  ]) {
    await update(...change.split(' '), '--update-parallelism=0', 'mix_web');
    const state = ['service', 'inspect', '--format={{json .UpdateStatus}}', 'mix_web'];
    // a version in another protocol than the route's never counts as running, so its update does not end
    await until(
      async () =>
        !(await manager.mustDocker(...state)).includes('updating') ||
        (await swarm.domain('mix'))?.Status === 'error',
      90_000,
      change,
    );
    // a second reading could be pending again, when another replica starts
    let domain = await swarm.domain('mix');
    await until(async () => !(domain = await swarm.domain('mix'))?.Pending, 60_000, change);
    const { Status } = domain ?? {};
    const isServed = (await visit(swarm.at('mix'))).startsWith('200');
    expect([change, Status === 'ok']).toEqual([change, isServed]);
    seen.add(Status);
  }
  expect(seen).toEqual(new Set(['error', 'ok', 'stopped']));
  await manager.mustDocker('stack', 'rm', 'mix');
}, 300_000);

test('one deploy moves a domain, and a volume moves, without a failed request', async () => {
  const project = (blue: string, green: string) => ({
    services: {
      blue: siteApp(hostOf(blue), { NAME: 'blue' }, { volumes: ['data:/data'] }),
      green: green ? siteApp(hostOf(green), { NAME: 'green' }) : siteApp({}, { NAME: 'green' }),
    },
    volumes: { data: {} },
  });
  await swarm.mustDeploy('move', project('shop', ''));
  const moved = await resultsAtRate(swarm.at('shop'), 20, async () => {
    await swarm.mustDeploy('move', project('old', 'shop'));
  });
  expect(Object.keys(moved).sort()).toEqual(['200 blue', '200 green']);
  const isOnWorker = await containerOf(worker, 'move_blue').then(Boolean, () => false);
  const results = await resultsAtRate(swarm.at('old'), 20, async () => {
    await mustRun(
      manager,
      'volume',
      'move',
      'move_data',
      '--to',
      (isOnWorker ? manager : worker).name,
    );
    await swarm.untilStatus('old', 'ok');
  });
  expect(Object.keys(results)).toEqual(['200 blue']);
  expect((await swarm.deploy('move', project('shop', 'shop'))).output).toContain('already in use');
  await manager.mustDocker('stack', 'rm', 'move');
}, 300_000);

test('a renamed service, and docker stack deploy, move a domain without a failed request', async () => {
  const project = (name: string) => ({
    services: { [name]: siteApp(hostOf('ren'), { NAME: name }) },
  });
  await swarm.mustDeploy('ren', project('a'));
  const results = await resultsAtRate(swarm.at('ren'), 20, async () => {
    await swarm.mustDeploy('ren', project('b'), '--prune');
    // as `docker stack deploy` does when it writes the former owner first
    await update('--label-rm=natswarm.http.host', 'ren_b');
    await manager.mustDocker(...appService('c', '--label=natswarm.http.host=ren.example.org'));
    await swarm.untilStatus('ren', 'ok');
    await until(async () => (await visit(swarm.at('ren'))).startsWith('200 c'), 10_000, 'c');
  });
  expect(Object.keys(results).sort()).toEqual(['200 a', '200 b', '200 c']);
  await manager.mustDocker('service', 'rm', 'ren_b', 'c');
}, 180_000);

test('a sidecar serves a route through its own update and its owner’s', async () => {
  const project = (NAME: string, owner: string) => ({
    services: {
      vpn: siteApp(hostOf('side'), { PORT: '1194', NAME: owner }),
      app: siteApp(
        {},
        { NAME, DELAY: '1000', GRACEFUL: '1' },
        { network_mode: 'service:vpn', expose: undefined },
      ),
    },
  });
  await swarm.mustDeploy('side', project('one', 'a'));
  const results = await resultsAtRate(swarm.at('side'), 20, async () => {
    await swarm.mustDeploy('side', project('two', 'a'));
    await swarm.mustDeploy('side', project('two', 'b'));
  });
  expect(Object.keys(results).sort()).toEqual(['200 one', '200 two']);
  await manager.mustDocker('stack', 'rm', 'side');
}, 180_000);

test.each(['a', '*'])(
  'a domain with a certificate for %s.example.org and an overlapping one shows an error',
  async (own) => {
    const services: Record<string, object> = {};
    for (const [site, names, days] of [
      ['a', `DNS:${own}.example.org`, 365],
      ['b', 'DNS:a.example.org,DNS:b.example.org', 20],
    ] as const) {
      const { cert, key } = await selfSigned(swarm.hosts.dir, site, names, days);
      writeFileSync(`${swarm.hosts.dir}/${site}.pem`, cert + key);
      await manager.mustDocker('secret', 'create', site, `${swarm.hosts.dir}/${site}.pem`);
      services[site] = siteApp({ ...hostOf(site), certificate: site });
    }
    const output = await swarm.mustDeploy('certs', { services });
    expect(output).toContain('https://b.example.org/');
    expect(output).toMatch(
      /Warning: a.example.org: the proxy may serve the certificate of b.example.org/,
    );
    await update('--label-add=natswarm.http.certificate=b', 'certs_a');
    await swarm.untilStatus('a', 'ok');
    await manager.mustDocker('stack', 'rm', 'certs');
    await manager.mustDocker('secret', 'rm', 'a', 'b');
  },
  120_000,
);

test('at most 1,000 requests are held, for a minute', async () => {
  await swarm.mustDeploy('slow', { services: { web: siteApp(hostOf('slow')) } });
  await update('--env-add=DELAY=600000', 'slow_web');
  await until(
    async () => (await visit(swarm.at('slow'), 1_000)).includes('Abort'),
    30_000,
    'the hold',
  );
  const tasks = () => manager.mustDocker('service', 'ps', '-fdesired-state=running', 'slow_web');
  await until(async () => / (Running|Starting) /.test(await tasks()), 30_000, 'the new task');
  // on a busy machine, handshakes beside held requests would take longer than the hold
  const { ca, host, servername } = swarm.at('slow');
  const peer = { host: String(host), port: 443, servername };
  const [secureContext, sockets] = [createSecureContext({ ca }), [] as TLSSocket[]];
  for (const _ of range(0, 1_050)) {
    const socket = connect({ ...peer, secureContext });
    await once(socket, 'secureConnect');
    sockets.push(socket);
  }
  const began = performance.now();
  const results = await Promise.all(
    sockets.map((socket) =>
      visit({ ...swarm.at('slow'), agent: undefined, createConnection: () => socket }, 300_000),
    ),
  );
  const count = (status: string): number => results.filter((one) => one.startsWith(status)).length;
  expect([count('502') + count('504'), count('429')]).toEqual([1_000, 50]);
  expect(performance.now() - began).toBeGreaterThan(55_000);
  await manager.mustDocker('stack', 'rm', 'slow');
}, 300_000);

test('a request to an unplugged node ends within 30 s, and those to a live node stay open', async () => {
  const onManager = { deploy: { placement: { constraints: ['node.role==manager'] } } };
  const services = {
    near: siteApp(hostOf('near'), {}, onManager),
    far: siteApp(hostOf('far'), {}, onWorker),
  };
  await swarm.mustDeploy('plug', { services });
  const [events] = (await once(request(swarm.at('near', '/events')).end(), 'response')) as [
    IncomingMessage,
  ];
  const silent = visit(swarm.at('near', '/never'), 45_000);
  const lost = visit(swarm.at('far', '/never'), 40_000);
  const log = () => manager.mustDocker('service', 'logs', 'plug_far');
  await until(async () => (await log()).includes('/never'), 10_000, 'the request');
  await swarm.hosts.cut(worker);
  expect(await Promise.race([lost, sleep(30_000, 'open', { ref: false })])).toMatch(/^50[024]/);
  expect((await swarm.untilStatus('far', 'error')).Error).toContain('plug_far has no running task');
  expect(await silent).toContain('AbortError');
  events.read();
  expect(String(await once(events, 'data'))).toContain('tick');
  events.destroy();
}, 180_000);
