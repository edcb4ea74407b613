import { expect, test } from '@jest/globals';
import type { FoundSwarm } from '../../../../workflows/migrate/found.ts';
import type { ApiNetwork, ApiService } from '../../../../domain/model/docker-api.ts';
import { translate, withIds } from '../../../../workflows/migrate/translate.ts';
import { adoptedVolumeFrom } from '../../../../domain/spec/volume.ts';
import { node, service, swarm } from './found.ts';

const network = (Name: string, more: Partial<ApiNetwork> = {}): ApiNetwork => ({
  Id: `id-${Name}`,
  Name,
  Driver: 'overlay',
  Scope: 'swarm',
  ...more,
});
const generalRemarks = ['7947/tcp', '--no-encrypt', 'ingress network', 'join tokens'].map((text) =>
  expect.stringContaining(text),
);
const only = (one: ApiService, given: Partial<FoundSwarm> = {}) => {
  const { moved, refused, remarks } = translate(swarm({ services: [one], ...given }));
  return { spec: moved.Services[0], refused, remarks };
};

test('a network keeps its subnet, options and labels, and loses Swarm’s number', () => {
  const shop = network('shop', {
    Attachable: true,
    Labels: { 'com.docker.stack.namespace': 'shop' },
    Options: { encrypted: '', 'com.docker.network.driver.overlay.vxlanid_list': '4097' },
    IPAM: {
      Driver: 'default',
      Options: null,
      Config: [{ Subnet: '10.0.1.0/24', Gateway: '10.0.1.1' }],
    },
  });
  const networks = [
    shop,
    network('ingress', { Ingress: true }),
    network('host', { Driver: 'host' }),
  ];
  const { moved, refused } = translate(swarm({ networks }));
  expect(refused).toEqual([]);
  expect(moved.Networks).toEqual([
    expect.objectContaining({
      Name: 'shop',
      Attachable: true,
      Labels: shop.Labels,
      Options: { encrypted: '' },
      IPAM: { Driver: 'default', Options: null, Config: shop.IPAM?.Config },
    }),
  ]);
});

test('a service finds its networks by name, also those that every engine has', () => {
  const networks = [network('shop'), network('host', { Driver: 'host' })];
  const Networks = [{ Target: 'id-shop', Aliases: ['web'] }];
  expect(
    only(service('web', {}, {}, { Networks }), { networks }).spec?.TaskTemplate.Networks,
  ).toEqual([{ Target: 'shop', Aliases: ['web'] }]);
  const onHost = service('web', {}, {}, { Networks: [{ Target: 'id-host' }] });
  expect(only(onHost, { networks }).spec?.TaskTemplate.Networks).toEqual([{ Target: 'host' }]);
  // where old clients have put them
  const old = only(service('web', {}, { Networks: [{ Target: 'id-shop' }] }), { networks }).spec;
  expect(old?.TaskTemplate.Networks).toEqual([{ Target: 'shop' }]);
  expect(old?.Networks).toBeUndefined();
});

test('a service whose network has gone is refused', () => {
  const { spec, refused } = only(service('web', {}, {}, { Networks: [{ Target: 'gone' }] }));
  expect(spec).toBeUndefined();
  expect(refused).toEqual(['service web: its network gone does not exist']);
});

test('secrets and configs are found by ID, then by name, and get their IDs later', () => {
  const File = { Name: 'password', UID: '0', GID: '0', Mode: 0o444 };
  const secrets = [{ ID: 's1', Spec: { Name: 'password' } }];
  const configs = [{ ID: 'c1', Spec: { Name: 'page', Data: 'aGk=' } }];
  const container = {
    Secrets: [{ File, SecretID: 's1', SecretName: 'before' }],
    Configs: [{ File, ConfigID: 'other', ConfigName: 'page' }],
  };
  const { spec, refused } = only(service('web', container), { secrets, configs });
  expect(refused).toEqual([]);
  if (spec === undefined) throw new Error('no spec');
  expect(withIds(spec, (kind, name) => `new ${kind} ${name}`).TaskTemplate.ContainerSpec).toEqual({
    Image: 'web:1',
    Secrets: [{ File, SecretID: 'new secret password', SecretName: 'password' }],
    Configs: [{ File, ConfigID: 'new config page', ConfigName: 'page' }],
  });
  expect(only(service('web', container), { configs }).refused).toEqual([
    'service web: its secret before does not exist',
  ]);
});

test('constraints by a node’s ID mean its hostname', () => {
  const Constraints = ['node.id == id-h2', 'node.id!=id-h3', 'node.id==gone', 'node.role==worker'];
  const { spec } = only(service('web', {}, {}, { Placement: { Constraints } }));
  expect(spec?.TaskTemplate.Placement?.Constraints).toEqual([
    'node.hostname==h2',
    'node.hostname!=h3',
    'node.id==gone',
    'node.role==worker',
  ]);
});

test('a port that Swarm has chosen stays; one of a host is chosen there', () => {
  const Ports = [
    { Protocol: 'tcp', TargetPort: 80, PublishMode: 'ingress' },
    { Protocol: 'tcp', TargetPort: 81, PublishMode: 'host' },
    { Protocol: 'tcp', TargetPort: 82, PublishedPort: 8082, PublishMode: 'ingress' },
  ];
  const found = {
    ...service('web', {}, { EndpointSpec: { Ports } }),
    Endpoint: {
      Ports: Ports.map((port) => ({ ...port, PublishedPort: port.PublishedPort ?? 30_007 })),
    },
  };
  expect(only(found).spec?.EndpointSpec?.Ports).toEqual([
    { ...Ports[0], PublishedPort: 30_007 },
    Ports[1],
    Ports[2],
  ]);
});

test.each([
  ['8080:80 0:80', '8080:80 30000:80', [8_080, 30_000]],
  ['0:80 8080:80', '8080:80 30000:80', [30_000, 8_080]],
  ['0:80 0:80 8080:80', '30001:80 8080:80 30000:80', [30_001, 30_000, 8_080]],
  [
    '53:53/udp 0:53 0:53/udp 53:53',
    '53:53 53:53/udp 30000:53/udp 30001:53',
    [53, 30_001, 30_000, 53],
  ],
  [
    '8080:80/tcp/host 0:80/tcp/host 0:80',
    '8080:80/tcp/host 0:80/tcp/host 30000:80',
    [8_080, 0, 30_000],
  ],
  ['8080:80 0:80', '8080:80', [8_080, 0]],
])('the ports %s, published as %s, become %j', (wanted, published, expected) => {
  const ports = (text: string) =>
    text.split(' ').map((port) => {
      const [from, to, Protocol = 'tcp', PublishMode = 'ingress'] = port.split(/[:/]/);
      return { PublishedPort: Number(from), TargetPort: Number(to), Protocol, PublishMode };
    });
  const found = {
    ...service('web', {}, { EndpointSpec: { Ports: ports(wanted) } }),
    Endpoint: { Ports: ports(published) },
  };
  expect(only(found).spec?.EndpointSpec?.Ports).toEqual(
    ports(wanted).map((port, i) => ({ ...port, PublishedPort: expected[i] })),
  );
});

test.each([
  ['complete', 0, 3, undefined, 'is complete and left out'],
  ['not complete', 1, 2, 'import', 'starts again'],
])('a job that is %s', (_, RunningTasks, CompletedTasks, name, remark) => {
  const Mode = { ReplicatedJob: { TotalCompletions: 3, MaxConcurrent: 1 } };
  const job = service('import', {}, { Mode });
  const { spec, remarks } = only({
    ...job,
    ServiceStatus: { RunningTasks, DesiredTasks: 0, CompletedTasks },
  });
  expect(spec?.Name).toBe(name);
  expect(remarks).toEqual([expect.stringContaining(remark), ...generalRemarks]);
});

test('a job that has failed for good does not run again', () => {
  const job = service('import', {}, { Mode: { ReplicatedJob: {} } });
  const { spec, remarks } = only({
    ...job,
    JobStatus: { Result: { Outcome: 'failed' } },
  } as typeof job);
  expect([spec, remarks[0]]).toEqual([undefined, expect.stringContaining('has ended')]);
});

test('what natswarm does not do is refused before anything is done', () => {
  const found = swarm({
    services: [service('web')],
    networks: [network('odd', { Options: { 'com.docker.network.driver.mtu': 'x' } })],
  });
  const { moved, refused } = translate(found);
  expect(refused).toEqual([expect.stringMatching(/^network odd: .*mtu/)]);
  expect(moved.Services.map(({ Name }) => Name)).toEqual(['web']);
});

test('two nodes of one hostname are refused, unless one is gone', () => {
  const twin = { ...node('h1'), ID: 'other' };
  expect(translate(swarm({ nodes: [node('h1'), twin] })).refused).toHaveLength(1);
  const gone = { ...twin, Status: { State: 'down' } };
  const { moved, refused } = translate(swarm({ nodes: [node('h1'), gone, node('h2', gone)] }));
  expect(refused).toEqual([]);
  expect(moved.Nodes).toHaveLength(1);
});

test('remarks on what is left to the user', () => {
  const socket = { Type: 'bind', Source: '/var/run/docker.sock', Target: '/var/run/docker.sock' };
  const services = [
    service('proxy', { Mounts: [socket] }),
    service('web', { Image: 'registry.example:5000/web:1' }),
    service('db', { Image: 'library/db:1' }),
  ];
  const Spec = { EncryptionConfig: { AutoLockManagers: true } };
  const { remarks } = translate(
    swarm({ services, cluster: { ID: 'old', Version: { Index: 1 }, Spec } }),
  );
  expect(remarks).toEqual([
    expect.stringMatching(/^proxy: .*docker\.sock/),
    expect.stringMatching(/^web: .*--with-registry-auth/),
    expect.stringContaining('autolock stays on'),
    ...generalRemarks,
  ]);
});

test.each([
  [true, { AutoLockManagers: true }],
  [false, undefined],
])('an export of a swarm with autolock %s never turns it off', (AutoLockManagers, exported) => {
  const Spec = { EncryptionConfig: { AutoLockManagers } };
  const { moved } = translate(swarm({ cluster: { ID: 'old', Version: { Index: 1 }, Spec } }));
  expect(moved.Cluster.Spec.EncryptionConfig).toEqual(exported);
});

test('a secret from a driver stays with its driver', () => {
  const Spec = { Name: 'password', Driver: { Name: 'vault' } };
  const { moved, refused } = translate(swarm({ secrets: [{ ID: 's1', Spec }] }));
  expect(refused).toEqual([]);
  expect(moved.Secrets).toEqual([{ ...Spec, Labels: {} }]);
});

test('the plan names fields that natswarm does not know', () => {
  const Resources = { Limits: { MemoryBytes: 1e9 }, SwapBytes: 0, MemorySwappiness: 10 };
  const cluster = { ...swarm().cluster, Spec: { Labels: {}, Raft: { SnapshotInterval: 5 } } };
  const { remarks } = only(service('web', {}, {}, { Resources } as object), { cluster });
  expect(remarks.slice(0, 2)).toEqual([
    'service web: not copied: TaskTemplate.Resources.SwapBytes, TaskTemplate.Resources.MemorySwappiness',
    'swarm settings: not copied: Raft.SnapshotInterval',
  ]);
});

test('a service with a volume and no task must be pinned first', () => {
  const container = { Mounts: [{ Type: 'volume', Source: 'data', Target: '/data' }] };
  const stopped = { Mode: { Replicated: { Replicas: 0 } } };
  expect(only(service('db', container, stopped)).refused).toEqual([
    expect.stringContaining('--constraint-add'),
  ]);
  const Placement = { Constraints: ['node.hostname==h2'] };
  expect(only(service('db', container, stopped, { Placement })).refused).toEqual([]);
});

test('a CSI volume that waits to be attached is not adopted as published', () => {
  const PublishStatus = ['pending-publish', 'published'].map((State) => ({ NodeID: State, State }));
  const ClusterVolume = { ID: 'a'.repeat(25), Info: { VolumeID: 'v' }, PublishStatus };
  expect(adoptedVolumeFrom({ ClusterVolume }, '')?.publications.map(({ state }) => state)).toEqual([
    'pending-publish',
    'published',
  ]);
});
