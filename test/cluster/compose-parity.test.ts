// One project under `docker compose up` on a plain engine, and under `natswarm deploy` on two nodes. Its containers observe the same.

import { writeFile } from 'node:fs/promises';
import { join as pathTo } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { findCompose } from '../../compose/read/compose.ts';
import { type CommandResult, run, SLEEP, until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { containerOf, join, said, swarmOfManagers } from '../support/swarm-hosts.ts';
import { copiesOf, homeHost, shellIn } from '../support/volumes.ts';

const project = (version: number): string => `
name: app
x-base: &base { image: ${SLEEP}, environment: { VERSION: "${version}" } }
x-web: &web { <<: *base, command: start-web }
services:
  writer: { <<: *base, volumes: ["data:/data"] }
  reader: { <<: *base, volumes: ["data:/data", "more:/more"] }
  third: { <<: *base, volumes: ["more:/more"] }
  config: { <<: *base, volumes: ["./app.conf:/etc/app.conf:ro"], deploy: { placement: { constraints: [node.role==worker] } } }
  binds: { <<: *base, volumes: ["./app.conf:/etc/app.conf", "./data:/data", ".:/code"] }
  anonymous: { <<: *base, image: "declaring:1", volumes: [/data] }
  vpn: { <<: *web }
  client: { <<: *base, network_mode: "service:vpn" }
  self:
    <<: *web
    hostname: portal
    ports: ["127.0.0.1:8181:80", "8182:80"]
    healthcheck: { test: "wget -qO- http://self/", interval: 1s }
  once: { <<: *base, command: "sh -c 'echo migrated >>/data/runs'", volumes: ["data:/data"] }
  confined: { <<: *base, group_add: ["4242"], security_opt: ["no-new-privileges:true"] }
  lender: { <<: *base, image: "declaring:1", volumes: [/unnamed, "lent:/named"], command: "true" }
  borrower: { <<: *base, volumes_from: [lender], scale: 1 }
  indirect: { <<: *base, volumes_from: ["borrower:ro"] }
  local:
    <<: *web
    security_opt: ["apparmor=docker-default", "label:type:container_runtime_t"]
    ports: [{ mode: host, host_ip: 127.0.0.1, published: "8183", target: 80 }, { mode: host, published: "8184", target: 80 }]
    deploy: { placement: { constraints: [node.role==manager] } }
  loopback: { <<: *web, networks: [loopback], ports: ["8185:80"] }
  open: { <<: *web, networks: [open], ports: ["8186:80"] }
networks:
  loopback: { driver_opts: { com.docker.network.bridge.host_binding_ipv4: 127.0.0.1 } }
  open: { driver: bridge, driver_opts: { com.docker.network.bridge.host_binding_ipv4: 0.0.0.0 } }
volumes: { data: , more: , lent: }
`;

let hosts: Hosts;
let manager: Host;
const deploy = (...args: string[]): Promise<CommandResult> =>
  manager.daemon.natswarm(
    { timeoutMs: 120_000 },
    'deploy',
    '--timeout=90s',
    '--resolve-image=never',
    '--file',
    pathTo(manager.dir, 'app/compose.yaml'),
    ...args,
  );

interface System {
  readonly nodes: readonly [Host, ...Host[]];
  readonly label: string;
  readonly up: () => Promise<CommandResult>;
}

async function observe({ nodes, label, up }: System): Promise<object> {
  const [first] = nodes;
  const inside = async (service: string, script: string): Promise<string> => {
    for (const { engine } of nodes) {
      const id = await engine.mustDocker('ps', '--quiet', `--filter=label=${label}${service}`);
      if (id !== '') return said(await engine.docker('exec', id, 'sh', '-c', script));
    }
    return `${service} does not run`;
  };
  const release = async (version: number): Promise<void> => {
    await writeFile(pathTo(first.dir, 'app/compose.yaml'), project(version));
    const result = await up();
    if (result.code !== 0) throw new Error(said(result));
  };
  const get = (address: string): string[] => [
    'timeout',
    '2',
    'busybox',
    'wget',
    '-qO-',
    `http://${address}/`,
  ];
  await shellIn(first.dir, 'mkdir app; echo setting >app/app.conf');
  await release(1);
  for (const service of ['writer', 'binds', 'anonymous'])
    await inside(service, `echo ${service} | tee /data/file /declared/file`);
  await inside('third', 'echo third >/more/file');
  await inside('borrower', 'echo lent | tee /unnamed/file /declared/file /named/file');
  await release(2);
  const namespace = 'readlink /proc/self/ns/net';
  const published = [8181, 8182, 8183, 8184, 8185, 8186];
  const answering = async (ask: (port: number) => Promise<CommandResult>): Promise<number[]> => {
    const results = await Promise.all(published.map(ask));
    return published.filter((_, i) => results[i]?.code === 0);
  };
  const local = await first.engine.mustDocker('ps', '--quiet', `--filter=label=${label}local`);
  const options = await first.engine.mustDocker(
    'inspect',
    '--format={{.HostConfig.SecurityOpt}}',
    local,
  );
  return {
    shared: await inside('reader', 'cat /data/file /more/file'),
    config: await inside('config', 'cat /etc/app.conf'),
    binds: await inside('binds', 'cat /etc/app.conf /data/file /code/data/file'),
    anonymous: await inside('anonymous', 'echo $VERSION; cat /data/file /declared/file'),
    sharesNetwork: (await inside('client', namespace)) === (await inside('vpn', namespace)),
    hostname: await inside('client', 'wget -qO- http://portal/ | cut -d, -f1'),
    once: await inside('reader', 'cat /data/runs'),
    loopbackPorts: await answering((port) => first.net(get(`127.0.0.1:${port}`))),
    outsidePorts: await answering((port) => hosts.outside(get(`${first.ip}:${port}`))),
    securityOptions: options.replace('label:', 'label='),
    volumesFrom: await inside('indirect', 'cat /unnamed/file /declared/file /named/file'),
    confined: await inside('confined', 'id -G; grep NoNewPrivs /proc/self/status'),
  };
}

beforeAll(async () => {
  hosts = await startHosts(3);
  manager = hosts.host(1);
  await hosts.loadImage();
  for (const { engine } of [manager, hosts.host(3)])
    await engine.mustDocker(
      'commit',
      '--change=VOLUME /declared',
      await engine.mustDocker('create', SLEEP),
      'declaring:1',
    );
  await Promise.all([manager.startDaemon(), hosts.host(2).startDaemon()]);
  await swarmOfManagers([manager]);
  await join(hosts.host(2), manager, 'worker');
});
afterAll(() => hosts?.down());

test('containers observe the same as under Docker Compose', async () => {
  const plain = hosts.host(3);
  const compose = [
    ...(await findCompose()),
    '--project-directory',
    pathTo(plain.dir, 'app'),
    'up',
    '--detach',
  ];
  const up = (): Promise<CommandResult> =>
    run(compose, { env: { DOCKER_HOST: `unix://${plain.engine.socket}` } });
  const expected = await observe({ nodes: [plain], label: 'com.docker.compose.service=', up });
  expect(JSON.stringify(expected)).not.toMatch(/does not run|No such/);
  expect(expected).toMatchObject({
    sharesNetwork: true,
    loopbackPorts: [8181, 8182, 8183, 8184, 8185, 8186],
    outsidePorts: [8182, 8184, 8186],
    volumesFrom: 'lent\nlent\nlent',
    once: 'migrated\nmigrated',
  });
  expect(
    await observe({
      nodes: [manager, hosts.host(2)],
      label: 'com.docker.swarm.service.name=app_',
      up: deploy,
    }),
  ).toEqual(expected);
}, 300_000);

// Some versions of Docker Compose drop the mode, so this is not compared.
test('volumes_from with :ro mounts all volumes read-only', async () => {
  const home = await homeHost(hosts, manager, 'app_lent');
  const format = '--format={{range .Mounts}}{{if .Name}}{{.Destination}}={{.RW}} {{end}}{{end}}';
  const modes = await home.engine.mustDocker(
    'inspect',
    format,
    await containerOf(home, 'app_indirect'),
  );
  expect(modes.trim().split(' ').sort()).toEqual([
    '/declared=false',
    '/named=false',
    '/unnamed=false',
  ]);
});

test('a dry run shows where the stateful services run', async () => {
  const { name } = await homeHost(hosts, manager, 'app_data');
  const { stdout } = await deploy('--dry-run');
  expect(stdout).toContain('Nothing would change.');
  expect(stdout).toMatch(new RegExp(`app_writer.1 +${name} +existing volume app_data`));
  expect(stdout).toMatch(/app_binds.1 +h1/);
});

test('a server without `restart` comes back after the engine has stopped it; a finished command stays done', async () => {
  const before = await containerOf(manager, 'app_binds');
  const runs = await manager.mustDocker('service', 'ps', '--quiet', 'app_once');
  await manager.engine.terminate();
  await manager.engine.start();
  await until(
    async () => (await containerOf(manager, 'app_binds').catch(() => before)) !== before,
    20_000,
    'a new task',
  );
  expect(await manager.mustDocker('service', 'ps', '--quiet', 'app_once')).toBe(runs);
});

test('a name that is too long, and a field that is unsafe to ignore, deploy nothing', async () => {
  expect(said(await deploy('x'.repeat(60)))).toContain('choose a shorter stack name');
  await writeFile(
    pathTo(manager.dir, 'app/compose.yaml'),
    `services: { web: { image: ${SLEEP}, runtime: runsc } }`,
  );
  expect(await deploy('unsafe')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('--allow-unsafe'),
  });
  expect(await manager.mustDocker('stack', 'ls')).not.toContain('unsafe');
  expect(await deploy('unsafe', '--allow-unsafe', '--detach')).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('Warning'),
  });
});

test('an existing volume is adopted; other options and start-first get warnings', async () => {
  const plain = hosts.host(3);
  await plain.startDaemon();
  await join(plain, manager, 'worker');
  await plain.engine.mustDocker('volume', 'create', 'old_data');
  await writeFile(
    pathTo(manager.dir, 'app/compose.yaml'),
    `services: { db: { image: ${SLEEP}, volumes: ["data:/data"], deploy: { update_config: { order: start-first } } } }
volumes: { data: { driver_opts: { o: noexec } } }`,
  );
  expect(said(await deploy('old'))).toMatch(
    /already exists with other options[^]*start-first is ignored/,
  );
  expect(await copiesOf(manager, 'old_data')).toEqual(['h3 live']);
});
