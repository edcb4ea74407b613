import { expect, test } from '@jest/globals';
import type { Network } from '../../../../../domain/model/objects.ts';
import { networkSpecFrom } from '../../../../../domain/spec/network.ts';
import { body, fault, faultOf } from '../../spec/helpers.ts';
import { taskDraft, World } from './helpers.ts';

const worldOfToday = (): World => new World();
const create = (world: World, Name: string, more: object = {}): string =>
  (world.run('network.create', { spec: { Name, ...more } }) as { id: string }).id;
const told = (more: object): string =>
  faultOf(() => create(worldOfToday(), 'web', { Driver: 'overlay', ...more }));
const ipam = (...Config: readonly object[]) => ({ IPAM: { Config } });
const inSubnet = (more: object) => ipam({ Subnet: '10.0.78.0/24', ...more });

test('what docker network create sends becomes a network with all that it needs', () => {
  const world = worldOfToday();
  const spec = {
    CheckDuplicate: true,
    Name: 'web',
    Driver: 'overlay',
    Scope: '',
    Attachable: true,
    IPAM: { Driver: 'default', Options: {}, Config: [] },
    Options: { encrypted: '' },
    Labels: { a: 'b' },
  };
  const result = world.run('network.create', { spec, apiVersion: '1.51' });
  expect(result).toEqual({ id: 'id1', warning: '' });
  expect(world.store.get('network', 'id1') as Network).toMatchObject({
    spec: {
      Name: 'web',
      Labels: { a: 'b' },
      Driver: 'overlay',
      Options: { encrypted: '' },
      Internal: false,
      Attachable: true,
      Ingress: false,
      IPAM: { Driver: 'default', Options: {}, Config: [] },
    },
    overlay: { subnet: '10.0.1.0/24', gateway: '10.0.1.1' },
  });
});

// What dockerd 28.5.2 answers to the same bodies.
test.each([
  ['a name of blanks', { Name: ' ' }, 'daemon InvalidArgument: invalid name: name is empty'],
  [
    'a dot in the name',
    { Name: 'a.b' },
    'InvalidArgument: name must be valid as a DNS name component',
  ],
  ['a long name', { Name: 'n'.repeat(64) }, 'InvalidArgument: name must be 63 characters or fewer'],
  [
    'the name host',
    { Name: 'host' },
    'daemon AlreadyExists: network with name host already exists',
  ],
  [
    'the name none',
    { Name: 'none' },
    'daemon PermissionDenied: operation is not permitted on predefined none network',
  ],
  [
    'a number for a name',
    { Name: 5 },
    'daemon InvalidArgument: invalid JSON: json: cannot unmarshal number into Go struct field CreateRequest.Name of type string',
  ],
  [
    'no IPv4',
    { EnableIPv4: false },
    'daemon InvalidArgument: IPv4 cannot be disabled in a Swarm scoped network',
  ],
  [
    'an attachable ingress network',
    { Ingress: true, Attachable: true },
    'InvalidArgument: ingress network cannot be attachable',
  ],
  [
    'an ingress network of one node',
    { Ingress: true, Driver: 'bridge' },
    'daemon PermissionDenied: Ingress network can only be global scope network',
  ],
  [
    'the label of predefined networks',
    { Labels: { 'com.docker.swarm.predefined': 'false' } },
    'PermissionDenied: label com.docker.swarm.predefined is for internally created predefined networks and cannot be applied by users',
  ],
  [
    'an unknown driver of addresses',
    { IPAM: { Driver: 'nonsense' } },
    'InvalidArgument: error during lookup of plugin nonsense',
  ],
  ['an unknown driver', { Driver: 'nonsense' }, 'daemon NotFound: plugin "nonsense" not found'],
])('%s is refused as by Docker', (_, more, text) => {
  expect(told(more)).toEqual(text);
});

test.each([
  [ipam({ Subnet: 'nonsense' }), 'invalid subnet nonsense: invalid CIDR block notation'],
  [ipam({ Gateway: '10.0.78.1' }), 'invalid subnet : invalid CIDR block notation'],
  [ipam({ Subnet: '10.0.77.5/24' }), 'invalid subnet 10.0.77.5/24: it should be 10.0.77.0/24'],
  [inSubnet({ Gateway: 'nonsense' }), 'invalid gateway nonsense: invalid address'],
  [
    inSubnet({ Gateway: '10.0.79.1' }),
    "invalid gateway 10.0.79.1: parent subnet 10.0.78.0/24 doesn't contain this address",
  ],
  [inSubnet({ IPRange: 'nonsense' }), 'invalid ip-range nonsense: invalid CIDR block notation'],
  [
    inSubnet({ IPRange: '10.0.78.5/28' }),
    'invalid ip-range 10.0.78.5/28: it should be 10.0.78.0/28',
  ],
  [
    inSubnet({ IPRange: '10.0.0.0/16' }),
    'invalid ip-range 10.0.0.0/16: CIDR block is bigger than its parent subnet 10.0.78.0/24',
  ],
  [
    inSubnet({ IPRange: '10.0.79.0/28' }),
    "invalid ip-range 10.0.79.0/28: parent subnet 10.0.78.0/24 doesn't contain ip-range",
  ],
  [
    inSubnet({ AuxiliaryAddresses: { a: '10.0.79.1', b: 'x' } }),
    "invalid auxiliary address a: parent subnet 10.0.78.0/24 doesn't contain this address\ninvalid auxiliary address b: invalid address",
  ],
  // Swarm takes these, and no task ever gets an address
  [
    ipam({ Subnet: '10.0.79.0/32' }),
    'invalid subnet 10.0.79.0/32: it is too small for a gateway and a task',
  ],
  [
    inSubnet({ Gateway: '10.0.78.0' }),
    'invalid gateway 10.0.78.0: it is the address of the subnet itself',
  ],
  [
    inSubnet({ Gateway: '10.0.78.255' }),
    'invalid gateway 10.0.78.255: it is the broadcast address of the subnet',
  ],
])('addresses %j are refused', (more, text) => {
  expect(told(more)).toBe(`daemon InvalidArgument: invalid network config:\n${text}`);
});

test('networks that end at their nodes are made like one that each node has', () => {
  const world = worldOfToday();
  const id = create(world, 'lan', { Driver: 'macvlan', ConfigFrom: { Network: 'eth' } });
  expect(world.store.get('network', id)).toMatchObject({
    spec: { Driver: 'macvlan', ConfigFrom: 'eth' },
  });
  expect(world.store.get('network', id)?.overlay).toBeUndefined();
  expect(
    told({ Driver: 'macvlan', ConfigFrom: { Network: 'eth' }, Options: { parent: 'x' } }),
  ).toBe(
    'daemon InvalidArgument: user specified configurations are not supported if the network depends on a configuration network',
  );
  expect(told({ Driver: 'host' })).toMatch(/^daemon PermissionDenied: only one instance of "host"/);
  expect(told({ ConfigFrom: { Network: 'eth' } })).toMatch(/^daemon InvalidArgument: an overlay/);
});

test('networks of the nodes’ own engines keep what the user says of IPv6 and subnets', () => {
  const world = worldOfToday();
  const subnets = ipam({ Subnet: '10.1.0.0/24' }, { Subnet: 'fd00::/64' }, { Subnet: 'fd01::/64' });
  const id = create(world, 'lan', { ...subnets, Driver: 'macvlan', Scope: 'swarm' });
  const { spec, overlay } = world.store.get('network', id) as Network;
  expect(spec).toMatchObject({ ...subnets, EnableIPv6: true });
  expect(overlay).toBeUndefined();
});

test.each(['x', '67', '65536', '1e3', ''])('a largest packet of "%s" is refused', (mtu) => {
  expect(told({ Options: { 'com.docker.network.driver.mtu': mtu } })).toEqual(
    fault('InvalidArgument', 'mtu', '68', '65535'),
  );
});

test('an older client’s EnableIPv4 is not looked at', () => {
  expect(networkSpecFrom({ Name: 'a', EnableIPv4: false }, '1.47').Name).toBe('a');
});

test('names are unique, and there is one ingress network at most', () => {
  const world = worldOfToday();
  create(world, 'web');
  expect(faultOf(() => create(world, 'web'))).toBe(
    'daemon AlreadyExists: network with name web already exists',
  );
  const id = create(world, 'ingress', { Ingress: true });
  expect(faultOf(() => create(world, 'second', { Ingress: true }))).toBe(
    `AlreadyExists: ingress network (${id}) is already present`,
  );
  world.run('network.remove', { id });
  create(world, 'second', { Ingress: true });
});

test('services name networks by name, ID or the start of it, and keep the ID', () => {
  const world = worldOfToday();
  const id = create(world, 'web');
  const ingress = create(world, 'ingress', { Ingress: true });
  const on = (...targets: readonly string[]) =>
    body({}, { Networks: targets.map((Target) => ({ Target })) }, { Name: '' });
  const networksOf = (service: string) => world.service(service).spec.TaskTemplate.Networks;
  expect(networksOf(world.create(on('web', 'bridge')))).toEqual([
    { Target: id },
    { Target: 'bridge' },
  ]);
  expect(networksOf(world.create(on(id)))).toEqual([{ Target: id }]);
  const aliases = [{ Target: 'web', Aliases: ['db'], DriverOpts: { a: 'b' } }];
  expect(networksOf(world.create(body({}, {}, { Name: 'old', Networks: aliases })))).toEqual([
    { ...aliases[0], Target: id },
  ]);
  const refused = (...targets: readonly string[]): string =>
    faultOf(() => world.create(on(...targets)));
  expect(refused('nobody')).toBe('daemon NotFound: network nobody not found');
  expect(refused('')).toBe('daemon NotFound: network  not found');
  expect(refused('id')).toBe('daemon InvalidArgument: network id is ambiguous (2 matches found)');
  expect(refused('ingress')).toBe(
    'InvalidArgument: Service cannot be explicitly attached to the ingress network "ingress"',
  );
  expect(refused('host', 'web')).toContain('network host cannot be on other networks');
  expect(ingress).not.toBe(id);
});

test('a network that is in use stays', () => {
  const world = worldOfToday();
  const id = create(world, 'web');
  const remove = (network = id): string =>
    faultOf(() => world.run('network.remove', { id: network }));
  const service = world.create(body({}, { Networks: [{ Target: 'web' }] }));
  expect(remove()).toBe(`FailedPrecondition: network ${id} is in use by service ${service}`);
  world.update(service, body());
  const task = taskDraft('t1', {
    serviceId: service,
    spec: { ContainerSpec: { Image: 'x' }, ForceUpdate: 0, Networks: [{ Target: id }] },
  });
  world.apply([{ op: 'put', kind: 'task', object: task }]);
  expect(remove()).toBe(`FailedPrecondition: network ${id} is in use by task t1`);
  // right after `docker stack rm` has removed the service
  world.run('service.remove', { id: service });
  expect(remove()).toBe('no fault');
  expect(remove()).toBe(`NotFound: network ${id} not found`);
});

test('the ingress network stays while a service has ports on the mesh, which needs it', () => {
  const world = worldOfToday();
  const meshed = body({}, {}, { EndpointSpec: { Ports: [{ TargetPort: 80 }] } });
  expect(faultOf(() => world.create(meshed))).toBe(
    'FailedPrecondition: service needs ingress network, but no ingress network is present',
  );
  const id = create(world, 'ingress', { Ingress: true });
  const service = world.create(meshed);
  expect(faultOf(() => world.run('network.remove', { id }))).toBe(
    `FailedPrecondition: ingress network cannot be removed because service ${service} depends on it`,
  );
  const onHost = { Networks: [{ Target: 'host' }] };
  const EndpointSpec = { Ports: [{ TargetPort: 80 }] };
  expect(faultOf(() => world.create(body({}, onHost, { EndpointSpec })))).toContain(
    'on the network host cannot publish ports with mode ingress',
  );
});

test('a rollback to what is not there any more is refused', () => {
  const world = worldOfToday();
  const id = create(world, 'web');
  const service = world.create(body({}, { Networks: [{ Target: 'web' }] }));
  world.update(service, body());
  world.run('network.remove', { id });
  expect(faultOf(() => world.update(service, body(), { rollback: 'previous' }))).toBe(
    `NotFound: network ${id} not found`,
  );
});
