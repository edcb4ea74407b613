import { describe, expect, test } from '@jest/globals';
import { EngineError } from '../../../actors/agent/ports/executor.ts';
import {
  containerBody,
  isPinned,
  stopGraceSeconds,
  withParts,
  withTag,
} from '../../../engine/docker-config.ts';
import { containerName } from '../../../domain/model/objects.ts';
import type { ContainerSpec, Mount } from '../../../domain/model/spec.ts';
import { taskOf } from './builders.ts';

const digest = `sha256:${'a'.repeat(64)}`;
/** As it goes over the wire. */
const bodyOf = (...args: Parameters<typeof containerBody>): Record<string, unknown> =>
  JSON.parse(JSON.stringify(containerBody(...args)));

test('names follow slots, or nodes for global services', () => {
  expect(containerName(taskOf())).toBe(`web.2.${taskOf().id}`);
  expect(containerName(taskOf({}, { slot: 0 }))).toBe(`web.node1.${taskOf().id}`);
});

test('a bare spec leaves everything to the image and the engine', () => {
  const name = containerName(taskOf());
  expect(bodyOf(taskOf())).toEqual({
    Image: 'web:1',
    Labels: {
      'com.docker.swarm.task': '',
      'com.docker.swarm.task.id': taskOf().id,
      'com.docker.swarm.task.name': name,
      'com.docker.swarm.node.id': 'node1',
      'com.docker.swarm.service.id': 'svc',
      'com.docker.swarm.service.name': 'web',
    },
    ExposedPorts: {},
    HostConfig: { RestartPolicy: { Name: 'no' }, PortBindings: {}, SecurityOpt: [] },
  });
});

test.each<[string, Partial<ContainerSpec>, object]>([
  ['env', { Env: ['A=1', 'B'] }, { Env: ['A=1', 'B'] }],
  ['command', { Command: ['sh'], Args: ['-c'] }, { Entrypoint: ['sh'], Cmd: ['-c'] }],
  ['args alone', { Command: [], Args: ['x'] }, { Cmd: ['x'] }],
  [
    'identity',
    { Hostname: 'h', User: 'u:g', Dir: '/d' },
    { Hostname: 'h', User: 'u:g', WorkingDir: '/d' },
  ],
  ['terminal', { TTY: true, OpenStdin: true }, { Tty: true, OpenStdin: true }],
  [
    'stop',
    { StopSignal: 'SIGINT', StopGracePeriod: 2_900_000_000 },
    { StopSignal: 'SIGINT', StopTimeout: 2 },
  ],
  [
    'health',
    { Healthcheck: { Test: ['NONE'], Retries: 2 } },
    { Healthcheck: { Test: ['NONE'], Retries: 2 } },
  ],
  ['image without tag', { Image: 'localhost:5000/web' }, { Image: 'localhost:5000/web:latest' }],
])('container: %s', (_, spec, expected) => {
  expect(bodyOf(taskOf(spec))).toMatchObject(expected);
});

test.each<[string, Partial<ContainerSpec>, object]>([
  ['groups', { Groups: ['g'] }, { GroupAdd: ['g'] }],
  ['read-only', { ReadOnly: true }, { ReadonlyRootfs: true }],
  ['init', { Init: false }, { Init: false }],
  ['sysctls', { Sysctls: { 'net.x': '1' } }, { Sysctls: { 'net.x': '1' } }],
  [
    'capabilities',
    { CapabilityAdd: ['A'], CapabilityDrop: ['B'] },
    { CapAdd: ['A'], CapDrop: ['B'] },
  ],
  [
    'ulimits',
    { Ulimits: [{ Name: 'nofile', Soft: 1, Hard: 2 }] },
    { Ulimits: [{ Name: 'nofile', Soft: 1, Hard: 2 }] },
  ],
  ['oom score', { OomScoreAdj: -5 }, { OomScoreAdj: -5 }],
  ['isolation', { Isolation: 'default' }, { Isolation: 'default' }],
  ['hosts', { Hosts: ['10.0.0.1 a b', '::1  c', 'junk'] }, { ExtraHosts: ['a:10.0.0.1', 'c:::1'] }],
  [
    'DNS',
    { DNSConfig: { Nameservers: ['1.1.1.1'], Search: ['x'], Options: ['ndots:1'] } },
    { Dns: ['1.1.1.1'], DnsSearch: ['x'], DnsOptions: ['ndots:1'] },
  ],
  [
    'no new privileges',
    { Privileges: { NoNewPrivileges: true } },
    { SecurityOpt: ['no-new-privileges=true'] },
  ],
  [
    'SELinux',
    {
      Privileges: {
        SELinuxContext: { Disable: false, User: 'u', Role: '', Type: 't', Level: 'l' },
      },
    },
    { SecurityOpt: ['label=user:u', 'label=type:t', 'label=level:l'] },
  ],
  [
    'SELinux off',
    { Privileges: { SELinuxContext: { Disable: true } } },
    { SecurityOpt: ['label=disable'] },
  ],
  [
    'profiles off',
    { Privileges: { Seccomp: { Mode: 'unconfined' }, AppArmor: { Mode: 'disabled' } } },
    { SecurityOpt: ['seccomp=unconfined', 'apparmor=unconfined'] },
  ],
  [
    'own seccomp profile',
    {
      Privileges: {
        Seccomp: { Mode: 'custom', Profile: Buffer.from('{"x":1}').toString('base64') },
      },
    },
    { SecurityOpt: ['seccomp={"x":1}'] },
  ],
  [
    'default profiles',
    { Privileges: { Seccomp: { Mode: 'default' }, AppArmor: { Mode: 'default' } } },
    { SecurityOpt: [] },
  ],
])('host: %s', (_, spec, expected) => {
  expect(bodyOf(taskOf(spec))['HostConfig']).toMatchObject(expected);
});

test("limits reach the container, reservations do not; so does the task's log driver", () => {
  const task = taskOf();
  const spec = {
    ...task.spec,
    Resources: {
      Limits: { NanoCPUs: 5e8, MemoryBytes: 1e8, Pids: 9 },
      Reservations: { NanoCPUs: 1, MemoryBytes: 2 },
    },
    LogDriver: { Name: 'none' },
  };
  expect(bodyOf({ ...task, spec })['HostConfig']).toEqual({
    RestartPolicy: { Name: 'no' },
    PortBindings: {},
    SecurityOpt: [],
    NanoCpus: 5e8,
    Memory: 1e8,
    PidsLimit: 9,
    LogConfig: { Type: 'none', Config: {} },
  });
});

test('only a predefined first network is known at creation', () => {
  const mode = (...targets: string[]) => {
    const task = taskOf();
    const Networks = targets.map((Target) => ({ Target }));
    const body = bodyOf({ ...task, spec: { ...task.spec, Networks } });
    return (body['HostConfig'] as { NetworkMode?: string }).NetworkMode;
  };
  expect([mode(), mode('host', 'x'), mode('x', 'host')]).toEqual([undefined, 'host', undefined]);
});

test("Swarm's labels win over the user's", () => {
  const Labels = { mine: 'x', 'com.docker.swarm.task.id': 'forged' };
  expect(bodyOf(taskOf({ Labels }))['Labels']).toMatchObject({
    mine: 'x',
    'com.docker.swarm.task.id': taskOf().id,
  });
});

test('ports are bound in host mode only; without a number the engine chooses', () => {
  const port = { Protocol: 'tcp', TargetPort: 80 } as const;
  const endpoint = {
    Ports: [
      { ...port, PublishedPort: 8080, PublishMode: 'host' },
      { ...port, PublishMode: 'host' },
      { ...port, TargetPort: 53, Protocol: 'udp', PublishedPort: 53, PublishMode: 'host' },
      { ...port, TargetPort: 81, PublishedPort: 81, PublishMode: 'ingress' },
    ],
  } as const;
  const body = bodyOf(taskOf({}, { endpoint }));
  expect(body['ExposedPorts']).toEqual({ '80/tcp': {}, '53/udp': {} });
  expect(body['HostConfig']).toMatchObject({
    PortBindings: {
      '80/tcp': [{ HostPort: '8080' }, { HostPort: '' }],
      '53/udp': [{ HostPort: '53' }],
    },
  });
});

describe('templates', () => {
  const node = { Hostname: 'host', Platform: { Architecture: 'x86_64', OS: 'linux' } };

  test('are filled in where Swarm fills them in', () => {
    const spec: Partial<ContainerSpec> = {
      Hostname: '{{.Service.Name}}-{{.Task.Slot}}',
      Env: ['NODE={{.Node.Hostname}}', 'TIER={{index .Service.Labels "tier"}}'],
      Mounts: [{ Type: 'volume', Source: 'v-{{.Node.ID}}', Target: '/{{.Task.Name}}' }],
    };
    expect(bodyOf(taskOf(spec), node)).toMatchObject({
      Hostname: 'web-2',
      Env: ['NODE=host', 'TIER=front'],
      HostConfig: {
        Mounts: [{ Type: 'volume', Source: 'v-node1', Target: `/web.2.${taskOf().id}` }],
      },
    });
    expect(bodyOf(taskOf(spec, { slot: 0 }), node)['Hostname']).toBe('web-node1');
  });

  test("that are wrong are the task's failure", () => {
    expect(() => containerBody(taskOf({ Hostname: '{{.Nope}}' }), node)).toThrow(EngineError);
  });
});

test.each<[Mount, string]>([
  [
    { Type: 'bind', Source: 'x', Target: '/t' },
    'invalid bind mount source, must be an absolute path: x',
  ],
  [
    { Type: 'volume', Source: '/x', Target: '/t' },
    'invalid volume mount source, must not be an absolute path: /x',
  ],
  [{ Type: 'tmpfs', Source: 'x', Target: '/t' }, 'invalid tmpfs source, source must be empty'],
  [{ Type: 'npipe', Target: 't' }, 'invalid npipe source, source must not be empty'],
  [
    { Type: 'volume', Source: 'x', Target: 't' },
    'invalid mount target, must be an absolute path: t',
  ],
])('mount %j is refused', (mount, message) => {
  expect(() => containerBody(taskOf({ Mounts: [mount] }))).toThrow(new EngineError(message, false));
});

test('image references', () => {
  expect(['a', 'a:1', 'h:5000/a', 'h:5000/a:1', `a@${digest}`, digest].map(withTag)).toEqual([
    'a:latest',
    'a:1',
    'h:5000/a:latest',
    'h:5000/a:1',
    `a@${digest}`,
    digest,
  ]);
  expect([`a:1@${digest}`, digest, 'a:1'].map(isPinned)).toEqual([true, true, false]);
});

test('grace periods are whole seconds, ten by default', () => {
  const seconds = (StopGracePeriod?: number) =>
    stopGraceSeconds({ Image: 'x', ...(StopGracePeriod === undefined ? {} : { StopGracePeriod }) });
  expect([seconds(), seconds(1.9e9), seconds(0)]).toEqual([10, 1, 0]);
});

const resolvConf = { source: '/run/resolv', target: '/etc/resolv.conf', isDefault: true };

test('networks: fixed addresses or aliases, and the first one for ports', () => {
  const endpoint = (n: number, isGateway: boolean) => ({
    address: `10.0.${n}.7`,
    mac: `${n}`,
    isGateway,
  });
  const endpoints = { one: endpoint(1, false), two: endpoint(2, true), own: { aliases: ['web'] } };
  const ports = [
    { Protocol: 'tcp', TargetPort: 80, PublishedPort: 8080, PublishMode: 'host' },
  ] as const;
  const mount = { Type: 'volume', Source: 'v', Target: '/v' } as const;
  const body = containerBody(taskOf({ Mounts: [mount] }, { endpoint: { Ports: ports } }));
  expect(JSON.stringify(withParts(body, {}))).toBe(JSON.stringify(body));
  expect(withParts(body, { endpoints, files: [resolvConf] })).toMatchObject({
    HostConfig: {
      NetworkMode: 'one',
      PortBindings: { '80/tcp': [{ HostPort: '8080' }] },
      Mounts: [
        mount,
        { Type: 'bind', Source: '/run/resolv', Target: '/etc/resolv.conf', ReadOnly: true },
      ],
    },
    NetworkingConfig: {
      EndpointsConfig: {
        one: { IPAMConfig: { IPv4Address: '10.0.1.7' }, MacAddress: '1', GwPriority: 0 },
        two: { IPAMConfig: { IPv4Address: '10.0.2.7' }, MacAddress: '2', GwPriority: 1 },
        own: { Aliases: ['web'] },
      },
    },
  });
  const own = { Type: 'bind', Source: '/mine', Target: '/etc/resolv.conf' } as const;
  const { HostConfig } = withParts(containerBody(taskOf({ Mounts: [own] })), {
    files: [resolvConf],
  });
  expect(HostConfig.Mounts).toEqual([own]);
});

// What the engine does with `Z` is Docker's: only the decision is tested, for SELinux runs on few machines.
test('where SELinux confines containers, files of natswarm get the label of their container', () => {
  const files = [
    { source: '/run/key', target: '/run/secrets/key' },
    { source: '/run/odd', target: '/a:b' },
    resolvConf,
  ];
  const mount = { Type: 'bind', Source: '/data', Target: '/data' } as const;
  const body = containerBody(taskOf({ Mounts: [mount] }));
  const odd = { Type: 'bind', Source: '/run/odd', Target: '/a:b', ReadOnly: true };
  expect(withParts(body, { files }, true).HostConfig).toMatchObject({
    Mounts: [mount, odd],
    Binds: ['/run/key:/run/secrets/key:ro,Z', '/run/resolv:/etc/resolv.conf:ro,Z'],
  });
  const own = { source: '/run/mine', target: '/etc/resolv.conf' };
  expect(withParts(body, { files: [own, resolvConf] }, true).HostConfig.Binds).toEqual([
    '/run/mine:/etc/resolv.conf:ro,Z',
  ]);
  expect(withParts(body, { files }).HostConfig.Binds).toBeUndefined();
});

test('labels bind host-mode ports to addresses, and add security options', () => {
  const port = { Protocol: 'tcp', TargetPort: 80, PublishMode: 'host' } as const;
  const Ports = [port, { ...port, PublishedPort: 8_080 }, { ...port, PublishedPort: 8_081 }];
  const Labels = {
    'natswarm.publish.bind-host-ports': '0:80/tcp=127.0.0.2,8080:80/tcp=127.0.0.1,8080:80/tcp=::1',
    'natswarm.security-opt': 'apparmor=strict label=level:s0:c1,c2',
  };
  expect(
    bodyOf(taskOf({ Labels }, { endpoint: { Mode: 'vip', Ports } }))['HostConfig'],
  ).toMatchObject({
    SecurityOpt: ['apparmor=strict', 'label=level:s0:c1,c2'],
    PortBindings: {
      '80/tcp': [
        { HostIp: '127.0.0.2', HostPort: '' },
        { HostIp: '127.0.0.1', HostPort: '8080' },
        { HostIp: '::1', HostPort: '8080' },
        { HostPort: '8081' },
      ],
    },
  });
});
