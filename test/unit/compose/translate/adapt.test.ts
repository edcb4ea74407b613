import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from '@jest/globals';
import type { ComposePort } from '../../../../compose/translate/ports.ts';
import type { ComposeService, ComposeServices } from '../../../../compose/translate/service.ts';
import type { Labels } from '../../../../domain/model/spec.ts';
import { deploy, type Swarm } from '../../../support/adapted-project.ts';

const webOf = async (web: ComposeService, swarm?: Swarm): Promise<ComposeService> =>
  (await deploy({ web }, swarm)).services['web'] ?? {};

const onceLabel = { Labels: { 'natswarm.restart': 'unless-done' } };
const policy = (Condition: string): object => ({ TaskTemplate: { RestartPolicy: { Condition } } });

test.each<[string, ComposeService, object | undefined, boolean]>([
  ['a new service', {}, undefined, true],
  ['a new service in replicated mode', { deploy: { mode: 'replicated' } }, undefined, true],
  ['a new service with one replica', { deploy: { replicas: 1 } }, undefined, false],
  ['a new service with no replicas', { deploy: { replicas: 0 } }, undefined, false],
  ['a new service with scale', { scale: 2 }, undefined, false],
  ['a new global service', { deploy: { mode: 'global' } }, undefined, false],
  ['a job', { deploy: { mode: 'replicated-job' } }, undefined, false],
  ['a deployed service that restarts', {}, {}, false],
  ['a deployed service that runs once', { scale: 2 }, onceLabel, true],
  ['a deployed service that gains restart', { restart: 'always' }, onceLabel, false],
  ['a service that loses restart: always', {}, policy('any'), false],
  ['a service that loses restart: on-failure', { scale: 2 }, policy('on-failure'), true],
])('whether %s stays stopped after exit code 0', async (_, web, deployed, isOnce) => {
  const { deploy: fields } = await webOf(web, { deployed });
  expect(fields?.labels?.['natswarm.restart']).toBe(isOnce ? 'unless-done' : undefined);
});

const ownName = (value: string): Labels => ({ 'compose.natswarm.own-name': value });

test.each<[string, Labels, object | undefined, string | undefined]>([
  ['a new service', {}, undefined, 'task'],
  ['a new service that opts out', ownName('vip'), undefined, 'vip'],
  ['a redeployed service', {}, { Labels: ownName('task') }, 'task'],
  ['a service of an earlier version', {}, {}, undefined],
  ['a deployed service that opts in', ownName('task'), {}, 'task'],
])('how %s resolves its own name', async (_, labels, deployed, value) => {
  const { deploy: fields } = await webOf({ deploy: { labels } }, { deployed });
  expect(fields?.labels?.['compose.natswarm.own-name']).toBe(value);
});

describe('volumes_from', () => {
  const volume = (source: string, target: string) => ({ type: 'volume', source, target });
  const bind = { type: 'bind', source: '/srv', target: '/srv' };
  const db = { volumes: [volume('data', '/data'), bind, { type: 'volume', target: '/cache' }] };

  test('a chain inherits mounts and :ro, and a service keeps its own mount at a path', async () => {
    const { services, warnings } = await deploy({
      db,
      reader: { volumes_from: ['db:ro'] },
      last: { volumes_from: ['reader:rw'], volumes: [volume('own', '/data/')] },
    });
    expect(warnings).toMatch(/^Warning: db writes to \/srv on its node\.[^\n]*$/);
    expect(services['last']).toMatchObject({
      volumes: [volume('own', '/data/'), { ...bind, read_only: true }],
      labels: { 'natswarm.volumes.from': 'app_db:ro,app_reader' },
    });
    expect(services['db']).toMatchObject({
      labels: { 'natswarm.volumes.shared': 'true' },
      deploy: { labels: { 'natswarm.volumes.with': 'last,reader' } },
    });
  });

  test('a container is found by its container_name; any other gets a warning', async () => {
    const { services, warnings } = await deploy({
      db: { ...db, container_name: 'store' },
      web: { volumes_from: ['container:store:ro', 'container:other'] },
    });
    expect(services['web']?.labels).toEqual({ 'natswarm.volumes.from': 'app_db:ro' });
    expect(warnings).toContain('container:other: ignored');
  });

  test('anonymous volumes are left out with a warning if the source discards them', async () => {
    const labels: Labels = { 'natswarm.volumes.anonymous': 'discard' };
    const project = { db: { ...db, deploy: { labels } }, web: { volumes_from: ['db'] } };
    const { services, warnings } = await deploy(project);
    expect(services['web']?.volumes).toEqual([volume('data', '/data'), bind]);
    expect(services['web']?.labels).toBeUndefined();
    expect(warnings).toContain('anonymous volumes are not shared');
  });

  test.each([
    [{ a: { volumes_from: ['b'] }, b: { volumes_from: ['a'] } }, 'a -> b -> a'],
    [{ a: { volumes_from: ['constructor'] } }, 'constructor, which is undefined'],
  ])('%j is an error', async (services, message) => {
    await expect(deploy(services as ComposeServices)).rejects.toThrow(message);
  });
});

const hostPort = (host_ip: string, published = '8080'): ComposePort => ({
  mode: 'host',
  host_ip,
  published,
  target: 80,
  protocol: 'tcp',
});

test.each<[readonly ComposePort[], string | undefined, number]>([
  [[hostPort('127.0.0.1')], '8080:80/tcp=127.0.0.1', 1],
  [[hostPort('127.0.0.1', '')], '0:80/tcp=127.0.0.1', 1],
  [[hostPort('127.0.0.1'), hostPort('::1')], '8080:80/tcp=127.0.0.1,8080:80/tcp=::1', 1],
  [[hostPort('127.0.0.1'), hostPort('0.0.0.0', '81')], '8080:80/tcp=127.0.0.1', 2],
  [[hostPort('0.0.0.0')], undefined, 1],
])('the host-mode ports %j are bound to %s', async (ports, bindings, count) => {
  const web = await webOf({ ports });
  expect(web.labels?.['natswarm.publish.bind-host-ports']).toBe(bindings);
  expect(web.ports).toHaveLength(count);
});

test('a bound host-mode port leaves the address of a port in the routing mesh as it is', async () => {
  const web = await webOf({ ports: [hostPort('127.0.0.1'), { host_ip: '127.0.0.1', target: 81 }] });
  expect(web.ports).toHaveLength(2);
  expect(web.deploy?.labels?.['natswarm.publish.bind']).toBe('127.0.0.1');
});

const unbound = { published: '8084', target: 80 };

test.each<[readonly ComposePort[], string, Partial<ComposePort>]>([
  [[{ host_ip: '::1', published: '8097', target: 80 }], 'mode: host', { mode: 'host' }],
  [[{ host_ip: '127.0.0.1', target: 80 }, unbound], 'port number', { published: '8085' }],
  [
    [{ host_ip: '127.0.0.1', published: '81-82', target: 80 }, unbound],
    'port number',
    { published: '81' },
  ],
  [
    [
      { ...unbound, host_ip: '127.0.0.1' },
      { ...unbound, host_ip: '127.0.0.2' },
    ],
    'unique',
    { published: '81' },
  ],
])('the warning about %j advises "%s", which helps', async (ports, advice, change) => {
  expect((await deploy({ web: { ports } })).warnings).toContain(advice);
  const changed = ports.map((port, i) => (i === 0 ? { ...port, ...change } : port));
  const { services, warnings } = await deploy({ web: { ports: changed } });
  expect([services['web']?.ports?.length, warnings]).toEqual([ports.length, '']);
});

const bridge = (option: string, value: string): Swarm => ({
  networks: { net: { driver_opts: { [`com.docker.network.bridge.${option}`]: value } } },
});
const onBridge = { networks: { net: null }, ports: [{ published: '80', target: 80 }] };

test.each([
  ['0.0.0.0', undefined],
  ['127.0.0.1', '127.0.0.1'],
])('host_binding_ipv4 %s binds ports to %s', async (value, address) => {
  const web = await webOf(onBridge, bridge('host_binding_ipv4', value));
  expect(web.ports).toHaveLength(1);
  expect(web.deploy?.labels?.['natswarm.publish.bind']).toBe(address);
});

test('AppArmor and SELinux options are applied in both spellings', async () => {
  const options = ['apparmor:strict', 'label=level:s0:c1,c2', 'label:disable'];
  const { services, warnings } = await deploy({ web: { security_opt: options } });
  expect(services['web']?.labels).toEqual({
    'natswarm.security-opt': 'apparmor=strict label=level:s0:c1,c2 label=disable',
  });
  expect(warnings).toBe('');
});

test('the security_opt warning names the ignored options', async () => {
  const web = { security_opt: ['seccomp=unconfined', 'label:disable', 'no-new-privileges'] };
  expect((await deploy({ web })).warnings).toMatch(
    /^web: security_opt seccomp=unconfined: not supported[^\n]*$/,
  );
});

test("a sidecar's ports are published by the owner of its network", async () => {
  const ports = [{ target: 80 }];
  const { services } = await deploy({
    vpn: {},
    agent: { network_mode: 'service:vpn' },
    web: { network_mode: 'service:agent', ports },
  });
  expect([services['vpn']?.ports, services['web']?.ports]).toEqual([ports, undefined]);
});

test.each<[ComposeService, Swarm]>([
  [{ network_mode: 'container:vpn' }, {}],
  [{ security_opt: ['seccomp=strict.json'] }, {}],
  [{ runtime: 'runsc' }, {}],
  [onBridge, bridge('enable_icc', 'false')],
])('%j would lose a protection: it needs --allow-unsafe, also if deployed', async (web, swarm) => {
  for (const deployed of [undefined, {}]) {
    await expect(deploy({ web }, { ...swarm, deployed })).rejects.toThrow('--allow-unsafe');
    const { warnings } = await deploy({ web }, { ...swarm, deployed, allowUnsafe: true });
    expect(warnings).toContain('Warning: web');
  }
});

test.each<ComposeService>([
  { security_opt: ['apparmor=docker-default', 'label=type:container_runtime_t'] },
  { security_opt: ['seccomp=builtin', 'seccomp:unconfined', 'writable-cgroups=true'] },
  { runtime: 'io.containerd.runc.v2' },
  { network_mode: 'host', ports: [hostPort('127.0.0.1')] },
])('%j loses no protection, and deploys', async (web) => {
  expect(await webOf(web)).toMatchObject({ image: 'app:1' });
});

const container = (ContainerSpec: object): object => ({ TaskTemplate: { ContainerSpec } });
const fiveMinutes = container({ Healthcheck: { StartPeriod: 300e9 } });
const start_period = '300s';

test.each<[string, NonNullable<ComposeService['healthcheck']>, object | undefined, object]>([
  ['a new service', { interval: '5s' }, undefined, { start_period }],
  ['its later deploys', { interval: '5s' }, fiveMinutes, { start_period }],
  ['frequent checks', { interval: '1.5s' }, undefined, { start_period, start_interval: '1.5s' }],
  ['a start_interval', { interval: '1s', start_interval: '9s' }, undefined, { start_period }],
  ['a service of an earlier version', { interval: '5s' }, container({ Healthcheck: {} }), {}],
  ['a start_period of 0', { start_period: '0s' }, undefined, { start_period }],
  ['a start_period of its own', { start_period: '1s' }, fiveMinutes, {}],
  ['a disabled check', { disable: true }, undefined, {}],
  ['the test NONE', { test: ['NONE'] }, undefined, {}],
])('the start period for %s', async (_, healthcheck, deployed, added) => {
  const web = await webOf({ healthcheck }, { deployed });
  expect(web.healthcheck).toEqual({ ...healthcheck, ...added });
});

describe('tmpfs options', () => {
  const tmpfs = ['/run:exec,uid=7', '/tmp'];
  const Mounts = ['/run', '/tmp'].map((Target) => ({ Type: 'tmpfs', Target }));

  test.each<[string, Swarm]>([
    ['a new service', {}],
    ['a service that gains a mount', { deployed: container({ Mounts: Mounts.slice(1) }) }],
    [
      'a service that gains options',
      { deployed: container({ Mounts, Labels: { 'natswarm.tmpfs': '/run' } }) },
    ],
  ])('are applied to %s', async (_, swarm) => {
    const { services, warnings } = await deploy({ web: { tmpfs } }, swarm);
    expect(services['web']?.labels).toEqual({ 'natswarm.tmpfs': '/run:exec,uid=7 /tmp' });
    expect(warnings).toBe('');
  });

  test('are left out with a warning for a service that is deployed without them', async () => {
    const swarm = { deployed: container({ Mounts }) };
    const { services, warnings } = await deploy({ web: { tmpfs } }, swarm);
    expect(services['web']?.labels).toBeUndefined();
    expect(warnings).toMatch(/without exec, uid=7.*"natswarm.tmpfs: \/run:exec,uid=7"/);
  });

  test('include the mode of the long syntax, and exclude what is no option of a tmpfs', async () => {
    const volumes = [{ type: 'tmpfs', target: '/t', tmpfs: { size: '1024', mode: 0o750 } }];
    const { services, warnings } = await deploy({ web: { volumes, tmpfs: ['/b:bind'] } });
    expect(services['web']?.labels).toEqual({ 'natswarm.tmpfs': '/t:mode=750,size=1024' });
    expect(warnings).toBe('web: tmpfs /b: mounted without bind');
  });
});

describe('names with dots', () => {
  test('are replaced in the service and its references, and stay as an alias', async () => {
    const { services, warnings } = await deploy({
      'a.db': { hostname: 'a.db', networks: { default: null } },
      'a.vpn': { network_mode: 'service:a.db' },
      web: {
        depends_on: { 'a.db': { condition: 'service_started' } },
        links: ['a.db:db'],
        volumes_from: ['a.db:ro'],
        deploy: { labels: { 'natswarm.update.before': 'a.job' } },
      },
    });
    expect(warnings).toBe('');
    expect(services).toMatchObject({
      'a-db': { hostname: 'a.db', networks: { default: { aliases: ['a.db', 'db'] } } },
      'a-vpn': { labels: { 'natswarm.sidecar-of': 'app_a-db' } },
      web: {
        labels: { 'natswarm.volumes.from': 'app_a-db:ro' },
        deploy: { labels: { 'natswarm.start-after': 'a-db', 'natswarm.update.before': 'a-job' } },
      },
    });
  });

  test('are refused if two services would get one name', async () => {
    await expect(deploy({ 'a.b': {}, 'a-b': {} })).rejects.toThrow('both be named app_a-b');
  });

  test('are refused for networks only if neither has a name of its own', async () => {
    const withName = (name: string) =>
      deploy({ web: {} }, { networks: { 'a.b': { name }, 'a-b': { name: 'app_a-b' } } });
    await expect(withName('app_a.b')).rejects.toThrow('both be named app_a-b');
    expect((await withName('front')).warnings).toBe('');
  });
});

const socket = { type: 'bind', source: '/var/run/docker.sock', target: '/s', read_only: true };
const labelled = { source: '/srv', target: '/d', read_only: true, bind: { selinux: 'z' } };
const routed = { labels: { 'natswarm.http.host': 'git.example' }, networks: { default: null } };

test.each<[object, string]>([
  [{ pre_start: [{ command: ['migrate'] }] }, 'pre_start: ignored, so the service starts without'],
  [{ post_start: [{ command: ['a'] }] }, 'post_start: ignored, so these commands never run'],
  [{ pre_stop: [{ command: ['a'] }] }, 'pre_stop: ignored, so the service stops without'],
  [{ network_mode: 'lan' }, 'network_mode lan: ignored'],
  [{ ...routed, hostname: 'Git.example' }, 'hostname git.example: inside the stack'],
  [{ ...routed, container_name: 'git.example' }, 'container_name git.example: inside the stack'],
  [{ ...routed, networks: { default: { aliases: ['git.example'] } } }, 'aliases git.example: '],
  [{ volumes: [socket] }, 'sees only the containers of its own node'],
  [{ volumes: [{ ...labelled, type: 'bind' }] }, 'chcon'],
  [{ environment: { URL: 'http://app-web-1:80' } }, 'app-web-1: if this means a container of web'],
  [{ scale: 2, command: ['ping', 'OLD-WEB-2.old_default'] }, 'use the name web;'],
  [{ command: ['ping', 'app_web_1'] }, 'app_web_1: if this means a container of web'],
])('%j gets one warning', async (web, text) => {
  const { warnings } = await deploy({ web });
  expect(warnings.split('\n')).toEqual([expect.stringContaining(text)]);
});

test.each<ComposeService>([
  { command: ['app-web-1'], networks: { default: { aliases: ['app-web-1'] } } },
  { command: ['app-web-1'], extra_hosts: ['app-web-1=192.0.2.1'] },
  { command: ['app-web-2024', 'app-web-1-backup', 'app-web-1.example.org', '/srv/app-web-1'] },
])('%j names no container of Compose', async (web) => {
  expect((await deploy({ web })).warnings).toBe('');
});

test.each<ComposeService>([
  { extra_hosts: ['app-db-1=192.0.2.1'] },
  { networks: { default: null, back: { aliases: ['app-db-1'] } } },
])('%j of another service does not make that name resolve', async (db) => {
  expect((await deploy({ db, web: { command: ['app-db-1'] } })).warnings).toContain(
    'web: app-db-1: ',
  );
});

test('an option of a bridge that the overlay network lacks gets a warning', async () => {
  const networks = {
    net: { driver: 'bridge', driver_opts: { 'com.docker.network.bridge.name': 'br1' } },
  };
  expect((await deploy({ web: onBridge }, { networks })).warnings).toContain(
    'bridge.name: ignored',
  );
});

test.each<[ComposeService, string, Swarm]>([
  [{ container_name: 'front' }, 'network alias', {}],
  [{ network_mode: 'bridge' }, 'joins the stack’s default network', {}],
  [onBridge, 'overlay network', { networks: { net: { driver: 'bridge' } } }],
  [{ volumes: [{ ...labelled, type: 'volume', source: 'data' }] }, 'selinux: not needed', {}],
  [{ volumes: [socket], deploy: { mode: 'global' } }, 'its own node', {}],
  [{ mem_reservation: '64m' }, 'memory reservation: only decides', {}],
  [{ deploy: { resources: { reservations: { memory: '64m' } } } }, 'memory reservation', {}],
  [{ secrets: [{ source: 'key' }] }, 'secrets: mounted with the mode 0444', {}],
  [{ container_name: 'app-web-1', command: ['ping', 'app-web-1'] }, 'network alias', {}],
])('%j needs no action, so it gets only a remark', async (web, text, swarm) => {
  expect(await deploy({ web }, swarm)).toMatchObject({
    warnings: '',
    remarks: expect.stringContaining(text),
  });
});

test.each<[string, ComposeService, object | undefined, readonly string[]]>([
  ['a new service', { command: ['run'] }, undefined, ['']],
  ['its later deploys', { command: ['run'] }, container({ Command: [''] }), ['']],
  ['a service of an earlier version', { command: ['run'] }, container({}), []],
  ['the command of the image', {}, undefined, []],
])('an empty entrypoint is cleared or warned about: %s', async (_, web, deployed, entrypoint) => {
  const { services, warnings } = await deploy({ web: { ...web, entrypoint: [] } }, { deployed });
  expect([services['web']?.entrypoint, warnings.includes('entrypoint')]).toEqual([
    entrypoint,
    entrypoint.length === 0,
  ]);
});

test.each([
  ['wget -qO- http://web:80/up', undefined],
  ['wget -qO- http://localhost/web', 'proxy'],
])('a service waits for a dependency with the check %j: %s', async (command, after) => {
  const { services } = await deploy({
    proxy: { healthcheck: { test: ['CMD-SHELL', command] } },
    web: { depends_on: { proxy: { condition: 'service_started' } } },
  });
  expect(services['web']?.deploy?.labels?.['natswarm.start-after']).toBe(after);
});

test('two networks that would get one name are refused', async () => {
  const networks = { 'a.b': {}, 'a-b': {} };
  await expect(deploy({ web: {} }, { networks })).rejects.toThrow('networks a.b and a-b');
});

test('a mount on /dev/shm takes the place of shm_size', async () => {
  const volumes = [{ type: 'bind', source: '/dev/shm', target: '/dev/shm' }];
  expect((await webOf({ shm_size: '1g', volumes })).volumes).toEqual(volumes);
});

test('a config keeps its execute permission, and one that cannot be stored is named', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'natswarm-configs-'));
  const modeOf = async (bytes: number, mode: number, deployed?: object): Promise<unknown> => {
    const file = join(dir, `${bytes}-${mode}`);
    writeFileSync(file, 'x'.repeat(bytes), { mode });
    const web = { configs: [{ source: 'c', target: '/run.sh' }] };
    return (await webOf(web, { configs: { c: { file } }, deployed })).configs?.[0]?.mode;
  };
  try {
    const earlier = container({ Configs: [{ File: { Name: '/run.sh', Mode: 0o444 } }] });
    expect([
      await modeOf(1, 0o755),
      await modeOf(1, 0o644),
      await modeOf(1, 0o755, earlier),
    ]).toEqual([0o555, undefined, undefined]);
    for (const bytes of [0, 1_200_000])
      await expect(modeOf(bytes, 0o644)).rejects.toThrow(
        new RegExp(`^config c: .* has ${bytes} bytes`),
      );
  } finally {
    rmSync(dir, { recursive: true });
  }
});
