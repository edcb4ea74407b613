// From dockerd's own swarm mode to natswarm on the same hosts, under requests, and a step back.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { socketHost } from '../../client/daemon-request.ts';
import { Client } from '../../client/client.ts';
import { lostFields } from '../../workflows/migrate/lost-fields.ts';
import { readSwarm } from '../../workflows/migrate/read.ts';
import { dockerCli, until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { interruptOutside, isWhole, migrate, mustMigrate, switchNode } from '../support/migrate.ts';
import { untilPage } from '../support/network-hosts.ts';

let hosts: Hosts;
let [first, second, third] = [] as unknown as [Host, Host, Host];
let dir: string;

// This kernel has no IPVS, which dockerd's mesh needs: what is measured before the end has ports of its host.
const stack = (files: string): string => `
x-web: &web { image: "natswarm-web:1" }
services:
  front: { <<: *web, ports: [{ target: 80, published: 8001, mode: host }], deploy: { replicas: 3 } }
  api:
    <<: *web
    ports: [{ target: 80, published: 8002, mode: host }]
    secrets: [password, { source: key, target: key.bin, uid: "33", mode: 0400 }]
    deploy: { replicas: 2, placement: { constraints: ["node.hostname != h3"] } }
  db:
    <<: *web
    ports: [{ target: 80, published: 8003, mode: host }]
    volumes: ["db:/data"]
    secrets: [password]
    environment: { ASKS: "http://files/" }
  files:
    <<: *web
    ports: [{ target: 80, published: 8004, mode: host }]
    volumes: ["files:/data"]
    deploy: { placement: { constraints: ["node.labels.disk == big"] } }
  agent: { <<: *web, ports: [{ target: 80, published: 8005, mode: host }], deploy: { mode: global } }
  page: { <<: *web, ports: ["8006:80"], configs: [{ source: page, target: /www/page.txt }] }
  admin: { <<: *web, ports: ["8007:80"], deploy: { placement: { constraints: ["node.role == manager"] } } }
  chosen: { <<: *web, ports: ["80"] }
  names: { <<: *web, deploy: { endpoint_mode: dnsrr } }
  idle: { image: "natswarm-sleep:1" }
volumes: { db: {}, files: {} }
secrets: { password: { file: ${files}/password }, key: { file: ${files}/key } }
configs: { page: { file: ${files}/page } }
`;
const password = 'sesame\n';
const key = Buffer.from(Array.from({ length: 3_000 }, (_, i) => (i * 7) % 256));

const dataPath = (): string => second.ip.replace(/\d+$/, '102');

/** What inspections show of a swarm's settings and objects, without IDs. */
async function inspections({ socket }: { readonly socket: string }): Promise<unknown> {
  const { cluster, nodes, services, networks, secrets, configs } = await readSwarm(
    new Client(socketHost(socket)).sendRequest,
  );
  const shown = {
    cluster: { ...cluster, TLSInfo: undefined, JoinTokens: undefined },
    nodes: Object.fromEntries(
      nodes.map(({ Description, Spec }) => [Description.Hostname, Spec.Labels]),
    ),
    networks: Object.fromEntries(networks.map((network) => [network.Name, network])),
    specs: Object.fromEntries([...services, ...secrets].map(({ Spec }) => [Spec.Name, Spec])),
    configs: configs.map(({ Spec }) => Spec),
  };
  const text = JSON.stringify(shown, (name, value: unknown) =>
    /^(Version|Created|UpdatedAt|Peers)|vxlanid/.test(name) ? undefined : value,
  );
  return JSON.parse(text.replaceAll(/"[a-z0-9]{25}"/g, '""'));
}

const inTask = async ({ engine }: Host, task: string, ...argv: string[]): Promise<string> => {
  const id = await engine.mustDocker('ps', '--quiet', '--filter', `name=shop_${task}.`);
  return engine.mustDocker('exec', id, ...argv);
};

/** For how long no host answers at a port, ms; until the file `stop` is there. */
const watcher = `
const { existsSync } = require('node:fs'), { dirname } = require('node:path'), { get } = require('node:http');
const [stop, hosts, ports] = process.argv.slice(1).map((word) => word.split(','));
const ask = (host, port) => new Promise((answer) => {
  const asked = get({ host, port, timeout: 2000, agent: false }, (page) => { page.resume(); page.on('close', () => answer(page.complete)); });
  asked.on('timeout', () => asked.destroy()).on('error', () => answer(false));
});
Promise.all(ports.map(async (port) => {
  let last = performance.now(), longest = 0;
  // the folder goes with the hosts, also after a failure
  while (!existsSync(stop[0]) && existsSync(dirname(stop[0]))) {
    if (await Promise.any(hosts.map(async (host) => { if (!(await ask(host, port))) throw 0; })).then(() => true, () => false)) {
      longest = Math.max(longest, performance.now() - last);
      last = performance.now();
    }
    await new Promise((go) => setTimeout(go, 100));
  }
  return [port, Math.round(Math.max(longest, performance.now() - last))];
})).then((all) => console.log(JSON.stringify(Object.fromEntries(all))));`;

beforeAll(async () => {
  hosts = await startHosts(3);
  [first, second, third] = hosts.all as [Host, Host, Host];
  dir = join(hosts.dir, 'files');
  await mkdir(dir);
  await Promise.all([
    hosts.loadImage(),
    writeFile(join(dir, 'password'), password),
    writeFile(join(dir, 'key'), key),
    writeFile(join(dir, 'page'), 'a page'),
    writeFile(join(dir, 'shop.yml'), stack(dir)),
  ]);
  const { engine } = first;
  await engine.mustDocker('swarm', 'init', '--advertise-addr', first.ip, '--data-path-port=7789');
  for (const host of hosts.all) await host.allow(7789, 'udp');
  await second.net(['ip', 'address', 'add', `${dataPath()}/24`, 'dev', 'eth0']);
  await dockerCli(engine.socket, dir, ['network', 'rm', 'ingress'], { input: 'y\n' });
  const ingress =
    'network create --driver=overlay --ingress --subnet=10.11.0.0/16 --opt=com.docker.network.driver.mtu=1200 edge';
  await until(
    async () => !(await engine.mustDocker('network', 'ls')).includes('ingress'),
    10_000,
    'the ingress network to go',
  );
  await engine.mustDocker(...ingress.split(' '));
  for (const [host, role] of [
    [second, 'manager'],
    [third, 'worker'],
  ] as const) {
    const token = await engine.mustDocker('swarm', 'join-token', '--quiet', role);
    const own = host === second ? [`--data-path-addr=${dataPath()}`] : [];
    await host.engine.mustDocker('swarm', 'join', ...own, '--token', token, `${first.ip}:2377`);
  }
  await engine.mustDocker('node', 'update', '--label-add=disk=big', 'h3');
  const file = join(dir, 'shop.yml');
  await engine.mustDocker(
    'stack',
    'deploy',
    '--detach',
    '--resolve-image=never',
    '-c',
    file,
    'shop',
  );
  await until(
    () => isWhole((...args) => engine.mustDocker(...args)),
    60_000,
    'the stack in Docker',
  );
});
afterAll(async () => {
  await hosts?.down();
});

test('a stack of ten services moves with its secrets, volumes and ports', async () => {
  const { engine } = first;
  const out = join(dir, 'old');
  const home = (await engine.mustDocker('service', 'ps', '--format={{.Node}}', 'shop_db')).trim();
  const dbHost = hosts.all.find(({ name }) => name === home) ?? first;
  await inTask(dbHost, 'db', 'sh', '-c', 'echo rows >/data/mark');
  await inTask(third, 'files', 'sh', '-c', 'echo pictures >/data/mark');
  const chosen = await engine.mustDocker(
    'service',
    'ls',
    '--filter=name=shop_chosen',
    '--format={{.Ports}}',
  );

  const plan = await mustMigrate(first, '', 'plan');
  expect(plan).toContain(`shop_db: node.hostname==${home}`);
  expect(plan).toMatch(/7947.*7948/);
  expect(plan).not.toContain(': not copied: ');
  const tasks = await engine.mustDocker('stack', 'ps', '--quiet', 'shop');
  expect(await mustMigrate(first, '', 'export', out)).not.toContain('sesame');
  expect(await engine.mustDocker('stack', 'ps', '--quiet', 'shop')).toBe(tasks);
  expect(await readFile(join(out, 'secrets', 'shop_key'))).toEqual(key);
  expect((await stat(join(out, 'secrets', 'shop_key'))).mode & 0o777).toBe(0o600);
  expect((await engine.mustDocker('service', 'ls', '--quiet')).split('\n')).toHaveLength(10);

  const before = await inspections(engine);

  const stop = join(dir, 'stop');
  const ports = '8001,8002,8003,8004,8005';
  const watched = hosts.outside([
    process.execPath,
    '-e',
    watcher,
    stop,
    hosts.all.map(({ ip }) => ip).join(','),
    ports,
  ]);

  const labelled = switchNode(third, '', out);
  const isInNew = (service: string): Promise<boolean> =>
    third
      .docker('service', 'ps', '--format={{.CurrentState}}', service)
      .then(({ stdout }) => stdout.startsWith('Running'));
  await until(() => isInNew('shop_files'), 60_000, 'the data of h3 in the new swarm');
  const manager = `${third.ip}:2377`;
  const strange = await engine.mustDocker('swarm', 'join-token', '--quiet', 'worker');
  expect(await migrate(second, strange, 'switch', '--join', manager)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('the join token is not for the swarm managed by'),
  });
  const token = await third.mustDocker('swarm', 'join-token', '--quiet', 'worker');
  await switchNode(second, token, '--join', manager);
  await until(() => isInNew('shop_front'), 60_000, 'a service in the new swarm');
  await writeFile(join(dir, 'token'), token);
  const joining = ['--join', manager, '--token-file', join(dir, 'token')];
  await interruptOutside(first, ...joining);
  await switchNode(first, '', ...joining);
  await labelled;
  await until(
    () => isWhole((...args) => third.mustDocker(...args)),
    60_000,
    'the stack in natswarm',
  );
  await writeFile(stop, '');

  expect(lostFields(before, await inspections(third.daemon))).toEqual([]);
  expect(await readFile(join(second.daemon.stateDir, 'node.json'), 'utf8')).toContain(dataPath());

  const away = JSON.parse((await watched).stdout) as Record<string, number>;
  for (const port of [8001, 8002, 8005]) expect(away[port]).toBeLessThan(1_000);
  for (const port of [8003, 8004]) expect(away[port]).toBeLessThan(20_000);
  expect(await inTask(dbHost, 'db', 'cat', '/data/mark', '/run/secrets/password')).toBe(
    `rows\n${password.trim()}`,
  );
  expect(await inTask(third, 'files', 'cat', '/data/mark')).toBe('pictures');
  expect(
    await third.mustDocker('service', 'ls', '--filter=name=shop_chosen', '--format={{.Ports}}'),
  ).toBe(chosen);
  for (const port of [8006, 8007, Number(/:(\d+)/.exec(chosen)?.[1])])
    await untilPage(hosts, second, port, /version 1/);
  expect(existsSync(join(out, 'secrets'))).toBe(false);
  expect(await readdir(out)).toEqual(['swarm.json']);
  expect(await mustMigrate(third, '', 'import', out)).not.toContain('created');
});
