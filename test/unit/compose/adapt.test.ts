import { describe, expect, test } from '@jest/globals';
import { adaptProject } from '../../../compose/adapt.ts';
import type { ComposePort } from '../../../compose/ports.ts';
import type { ComposeService, ComposeServices } from '../../../compose/service.ts';
import type { StackApi } from '../../../compose/stack-api.ts';
import { type ComposeProject, stackFile } from '../../../compose/stack-file.ts';
import { newestLevel, proxyLevel } from '../../../domain/format/levels.ts';
import type { Labels } from '../../../domain/model/spec.ts';

interface Swarm {
  readonly level?: number;
  /** The spec of the deployed service `web`. */
  readonly deployed?: object | undefined;
  readonly networks?: ComposeProject['networks'];
}

interface Result {
  readonly services: Readonly<Record<string, ComposeService>>;
  readonly warnings: string;
}

/** The services as `docker stack deploy` receives them. */
async function deploy(given: ComposeServices, swarm: Swarm = {}): Promise<Result> {
  const { level = newestLevel, deployed, networks = {} } = swarm;
  const present = deployed ? [{ Spec: { Name: 'app_web', TaskTemplate: {}, ...deployed } }] : [];
  const api = {
    stack: 'app',
    get: async (path: string) => (path === '/natswarm/level' ? { CommonLevel: level } : {}),
    list: async (noun: string) => (noun === 'services' ? present : []),
  } as unknown as StackApi;
  const services = Object.fromEntries(
    Object.entries(given).map(([name, one]) => [name, { image: 'app:1', ...one }]),
  );
  const warnings: string[] = [];
  const { project } = await adaptProject(
    api,
    { project: { name: 'app', services, networks }, projectDir: '/app', values: {}, warnings: [] },
    {
      nodes: [],
      isLocal: false,
      clientDirs: [],
      tracked: [],
      allowUnsafe: false,
      warn: (line) => warnings.push(line),
    },
  );
  const { stack, notes } = stackFile(project, { filesDir: '/', values: {} });
  return {
    services: stack['services'] as Result['services'],
    warnings: [...warnings, ...notes].join('\n'),
  };
}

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

  test.each<[string, Labels, number]>([
    ['with older nodes', {}, proxyLevel],
    ['if the source discards them', { 'natswarm.volumes.anonymous': 'discard' }, newestLevel],
  ])('anonymous volumes are left out with a warning %s', async (_, labels, level) => {
    const project = { db: { ...db, deploy: { labels } }, web: { volumes_from: ['db'] } };
    const { services, warnings } = await deploy(project, { level });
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

test('a stack keeps its bound ports when an older node joins', async () => {
  const labels = { 'natswarm.publish.bind-host-ports': '8080:80/tcp=127.0.0.1' };
  const deployed = { TaskTemplate: { ContainerSpec: { Labels: labels } } };
  const web = await webOf({ ports: [hostPort('127.0.0.1')] }, { level: proxyLevel, deployed });
  expect(web.labels).toEqual(labels);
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

test('the security_opt warning names the ignored options, and an upgrade only if it helps', async () => {
  const web = { security_opt: ['seccomp=unconfined', 'label:disable', 'no-new-privileges'] };
  expect((await deploy({ web })).warnings).toMatch(
    /^web: security_opt seccomp=unconfined: not supported[^\n]*$/,
  );
  expect((await deploy({ web }, { level: proxyLevel })).warnings).toContain(
    'security_opt label:disable: ignored until all nodes are upgraded',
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
  [{ ports: [hostPort('127.0.0.1')] }, { level: proxyLevel }],
  [{ security_opt: ['apparmor=strict'] }, { level: proxyLevel }],
])('%j would lose a protection: it is refused unless it is deployed', async (web, swarm) => {
  await expect(deploy({ web }, swarm)).rejects.toThrow('--allow-unsafe');
  expect((await deploy({ web }, { ...swarm, deployed: {} })).warnings).toContain('Warning: web');
});

test.each<ComposeService>([
  { security_opt: ['apparmor=docker-default', 'label=type:container_runtime_t'] },
  { security_opt: ['seccomp=builtin', 'seccomp:unconfined', 'writable-cgroups=true'] },
  { runtime: 'io.containerd.runc.v2' },
  { network_mode: 'host', ports: [hostPort('127.0.0.1')] },
])('%j loses no protection, and deploys with older nodes too', async (web) => {
  expect(await webOf(web, { level: proxyLevel })).toMatchObject({ image: 'app:1' });
});
