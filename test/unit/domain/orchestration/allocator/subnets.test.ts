import { expect, test } from '@jest/globals';
import { withIngress } from '../../../../../domain/orchestration/allocator/ingress.ts';
import { checkIpv6Pool } from '../../../../../domain/orchestration/allocator/ipv6-subnets.ts';
import type { Cluster, Network } from '../../../../../domain/model/objects.ts';
import { patchNode } from '../../../../../domain/store/changes.ts';
import { clusterDraft, nodeDraft, taskDraft, World } from '../../interface/commands/helpers.ts';
import { fault, faultOf } from '../../spec/helpers.ts';
import { NetworkWorld } from './world.ts';

const withPools = (defaultAddrPool: readonly string[], subnetSize = 24): World => {
  const object: Omit<Cluster, 'meta'> = { ...clusterDraft, defaultAddrPool, subnetSize };
  return new World(
    { op: 'put', kind: 'cluster', object },
    patchNode('n1', { status: { state: 'ready', message: '', addr: '192.0.2.1' } }),
  );
};

function create(world: World, Name: string, more: object = {}): Network {
  const { id } = world.run('network.create', { spec: { Name, ...more } }) as { id: string };
  return world.store.get('network', id) as Network;
}
const subnetOf = (world: World, name: string, more: object = {}): string =>
  create(world, name, more).overlay?.subnet ?? '';

test('networks get the subnets that Swarm would give them, and the ingress network the end of the pool', () => {
  const world = withPools(['10.0.0.0/8']);
  const ingress = create(world, 'ingress', { Ingress: true });
  expect(ingress.overlay).toEqual({ vni: 4096, subnet: '10.255.0.0/16', gateway: '10.255.0.1' });
  expect(['a', 'b', 'c'].map((name) => subnetOf(world, name))).toEqual([
    '10.0.1.0/24',
    '10.0.2.0/24',
    '10.0.3.0/24',
  ]);
  world.run('network.remove', { id: [...world.store.where('network', 'name', 'b')][0]?.id });
  expect(subnetOf(world, 'd')).toBe('10.0.2.0/24');
});

test.each([
  [['10.20.0.0/16'], 24, '10.20.240.0/20', '10.20.1.0/24'],
  [['10.20.0.0/24', '10.30.0.0/20'], 26, '10.30.15.0/24', '10.20.0.64/26'],
  // the only subnet is taken by whoever comes first
  [['10.20.0.0/24'], 24, '10.20.0.0/24', undefined],
  [['10.20.0.0/22'], 24, '10.20.3.0/24', '10.20.1.0/24'],
  [['fd00::/8', '10.20.0.0/16'], 28, '10.20.240.0/20', '10.20.0.16/28'],
])('of the pools %j with /%d: ingress %s, first network %s', (pools, size, ingress, first) => {
  const world = withPools(pools, size);
  expect(subnetOf(world, 'ingress', { Ingress: true })).toBe(ingress);
  if (first !== undefined) expect(subnetOf(world, 'a')).toBe(first);
  else
    expect(faultOf(() => create(world, 'a'))).toMatch(
      /^FailedPrecondition: all predefined address pools have been fully subnetted/,
    );
});

test('every subnet of the pools is given, and none twice', () => {
  const world = withPools(['10.20.0.0/26', '10.30.0.0/27'], 28);
  const given = ['a', 'b', 'c', 'd', 'e', 'f'].map((name) => subnetOf(world, name));
  expect(given.toSorted()).toEqual([
    '10.20.0.0/28',
    '10.20.0.16/28',
    '10.20.0.32/28',
    '10.20.0.48/28',
    '10.30.0.0/28',
    '10.30.0.16/28',
  ]);
  expect(faultOf(() => create(world, 'g'))).toContain('fully subnetted');
});

test('new networks keep out of what nodes have other ways for, as long as there is something else', () => {
  const world = withPools(['10.0.0.0/22']);
  const ranges = ['10.0.1.0/25', '10.0.0.0/8', 'none'];
  world.apply([patchNode('n1', { description: { ranges } as never })]);
  // the first subnet comes last
  expect(['a', 'b'].map((name) => subnetOf(world, name))).toEqual(['10.0.2.0/24', '10.0.3.0/24']);
  expect(['c', 'd'].map((name) => subnetOf(world, name))).toEqual(['10.0.0.0/24', '10.0.1.0/24']);
  expect(faultOf(() => create(world, 'e'))).toContain('fully subnetted');
});

test('no subnet holds the address of a node, or of a container that still stops', () => {
  const world = withPools(['10.0.0.0/8']);
  const description = { dataAddr: '10.0.2.9' } as never;
  const addresses = [{ networkId: 'gone', address: '10.0.3.2' }];
  const ended = { state: 'shutdown', at: 1, message: '' } as const;
  world.apply([
    patchNode('n1', { status: { state: 'ready', message: '', addr: '10.0.1.200' }, description }),
    {
      op: 'put',
      kind: 'node',
      object: nodeDraft('n2', { status: { ...ended, addr: '' } as never }),
    },
    { op: 'put', kind: 'task', object: taskDraft('t1', { addresses, desired: 'remove' }) },
    {
      op: 'put',
      kind: 'task',
      object: taskDraft('t2', {
        addresses: [{ networkId: 'gone', address: '10.0.4.2' }],
        status: ended,
      }),
    },
  ]);
  expect(subnetOf(world, 'a')).toBe('10.0.4.0/24');
  const asked = (Subnet: string) => ({ IPAM: { Config: [{ Subnet }] } });
  const refused = (Subnet: string): string => faultOf(() => create(world, 'b', asked(Subnet)));
  const text = 'invalid pool request: Pool overlaps with other one on this address space';
  expect(refused('10.0.4.128/25')).toBe(
    `InvalidArgument: ${text}: 10.0.4.128/25 with 10.0.4.0/24 of network a`,
  );
  expect(refused('10.0.1.0/24')).toBe(
    `InvalidArgument: ${text}: 10.0.1.0/24 with 10.0.1.200 of node n1`,
  );
  expect(refused('10.0.3.0/24')).toContain('10.0.3.2 of task t1');
  expect(subnetOf(world, 'c', asked('10.0.5.0/24'))).toBe('10.0.5.0/24');
  expect(subnetOf(world, 'd')).toBe('10.0.6.0/24');
});

test('a network that is made anew has another VXLAN identifier than the one before', () => {
  const world = withPools(['10.0.0.0/8']);
  const first = create(world, 'a');
  world.run('network.remove', { id: first.id });
  const second = create(world, 'a');
  expect(second.overlay?.subnet).toBe(first.overlay?.subnet);
  expect(second.overlay?.vni).not.toBe(first.overlay?.vni);
  const option = { Options: { 'com.docker.network.driver.overlay.vxlanid_list': '5000' } };
  expect(create(world, 'b', option).overlay?.vni).toBe(5_000);
  expect(faultOf(() => create(world, 'c', option))).toEqual(fault('InvalidArgument', '5000'));
});

test('a gateway gives way to what its user has kept, and a range is kept', () => {
  const world = withPools(['10.0.0.0/8']);
  const Config = [
    {
      Subnet: '10.9.0.0/24',
      IPRange: '10.9.0.64/26',
      AuxiliaryAddresses: { router: '10.9.0.1', printer: '10.9.0.2' },
    },
  ];
  expect(create(world, 'a', { IPAM: { Config } }).overlay).toMatchObject({
    subnet: '10.9.0.0/24',
    gateway: '10.9.0.3',
    range: '10.9.0.64/26',
  });
});

test('a cluster without room for an ingress network begins without one', () => {
  const found = (defaultAddrPool: readonly string[]) =>
    withIngress(
      [
        { op: 'put', kind: 'cluster', object: { ...clusterDraft, defaultAddrPool } },
        { op: 'put', kind: 'node', object: nodeDraft('n1') },
      ],
      () => 'ingress1',
    );
  expect(found(['10.0.0.0/8']).at(-1)).toMatchObject({
    object: { id: 'ingress1', spec: { Name: 'ingress', Ingress: true } },
  });
  // the node is in the only subnet that there is
  expect(found(['10.0.0.0/24'])).toHaveLength(2);
});

const several = (...subnets: readonly string[]) => ({
  IPAM: { Config: subnets.map((Subnet) => ({ Subnet })) },
});

test('a network may have several subnets, each with its gateway and VXLAN identifier', () => {
  const world = withPools(['10.0.0.0/8']);
  const Config = [
    { Subnet: '10.9.2.0/24', Gateway: '10.9.2.9', IPRange: '10.9.2.128/25' },
    { Subnet: '10.9.1.0/24', AuxiliaryAddresses: { router: '10.9.1.1' } },
  ];
  const { overlay } = create(world, 'a', { IPAM: { Config } });
  const vni = overlay?.vni ?? 0;
  // clients send them in a random order
  expect(overlay).toEqual({
    vni,
    subnet: '10.9.1.0/24',
    gateway: '10.9.1.2',
    more: [{ vni: vni + 1, subnet: '10.9.2.0/24', gateway: '10.9.2.9', range: '10.9.2.128/25' }],
  });
  expect(faultOf(() => create(world, 'b', several('10.9.2.0/25')))).toContain('of network a');
  const Options = { 'com.docker.network.driver.overlay.vxlanid_list': `5000,${vni + 1}` };
  const both = { ...several('10.8.1.0/24', '10.8.2.0/24'), Options };
  expect(faultOf(() => create(world, 'c', both))).toContain(`VXLAN identifier ${vni + 1}`);
});

test.each([
  [['10.1.0.0/16', '10.1.2.0/24'], '10.1.2.0/24 with 10.1.0.0/16 of the same network'],
  [['10.1.2.0/24', '10.1.2.0/24'], '10.1.2.0/24 with 10.1.2.0/24 of the same network'],
  [Array.from({ length: 17 }, (_, n) => `10.1.${n}.0/24`), 'can have 16 subnets at most'],
  [Array.from({ length: 100 }, (_, n) => `10.1.${n}.0/24`), 'can have 16 subnets at most'],
])('subnets %j are refused', (subnets, text) => {
  expect(faultOf(() => create(withPools(['10.0.0.0/8']), 'a', several(...subnets)))).toContain(
    text,
  );
});

test('a network with IPv6 gets a unique local subnet, or the one that its user requests', () => {
  const world = withPools(['10.0.0.0/8']);
  const ipv6Of = (name: string, more: object) => create(world, name, more).overlay?.ipv6;
  const first = ipv6Of('a', { EnableIPv6: true });
  expect(first?.subnet).toMatch(/^fd[\da-f]{2}:[\da-f:]+::\/64$/);
  expect(first?.gateway).toBe(first?.subnet.replace('/64', '1'));
  expect(ipv6Of('b', { EnableIPv6: true })?.subnet).toBe(first?.subnet.replace('::/64', ':1::/64'));
  const { overlay } = create(world, 'c', several('fd00:7::/64', '10.9.0.0/24'));
  expect(overlay).toMatchObject({
    subnet: '10.9.0.0/24',
    ipv6: { subnet: 'fd00:7::/64', gateway: 'fd00:7::1' },
  });
  expect(create(world, 'd', several('fd00:8::/64')).overlay?.subnet).toBe('10.0.3.0/24');
  expect(faultOf(() => create(world, 'e', several('fd00:7::/80')))).toContain(
    'fd00:7::/80 with fd00:7::/64 of network c',
  );
});

test.each([
  [['10.9.1.0/24', '10.9.2.0/24', 'fd00:7::/64', 'fd00:8::/64'], 'fd00:7::/64', 'fd00:8::/64'],
  [['10.9.1.0/24', '10.9.2.0/24', 'fd00:7::/64'], 'fd00:7::/64', /^fd.*::\/64$/],
  [['10.9.1.0/24', 'fd00:8::/64', 'fd00:7::/64'], 'fd00:7::/64', 'fd00:8::/64'],
])('of %j, each subnet has one of the other family', (subnets, first, second) => {
  const { overlay } = create(withPools(['10.0.0.0/8']), 'a', several(...subnets));
  const text = (value: string | RegExp): unknown =>
    typeof value === 'string' ? value : expect.stringMatching(value);
  expect(overlay).toMatchObject({
    subnet: '10.9.1.0/24',
    ipv6: { subnet: first },
    more: [{ subnet: subnets[1]?.startsWith('10') ? subnets[1] : '10.0.1.0/24' }],
  });
  expect(overlay?.more?.[0]?.ipv6?.subnet).toEqual(text(second));
  expect(overlay?.more).toHaveLength(1);
});

test('an ingress network may have several subnets', () => {
  const world = new NetworkWorld(2);
  world.command('network.remove', { id: world.ingress()?.id });
  const { vni } = world.store.get('network', world.network('a'))?.overlay ?? {};
  const subnets = several('10.7.0.0/30', '10.8.0.0/24');
  world.network('door', { Ingress: true, ...subnets });
  expect(world.ingress()?.overlay).toMatchObject({
    vni: 4_096,
    subnet: '10.7.0.0/30',
    more: [{ subnet: '10.8.0.0/24', gateway: '10.8.0.1' }],
  });
  expect(vni).not.toBe(world.ingress()?.overlay?.more?.[0]?.vni);
  world.run(1_000);
  expect(world.store.node('n1')?.mesh?.address).toBe('10.7.0.2');
  expect(world.store.node('n2')?.mesh?.address).toBe('10.8.0.2');
});

test('nothing has the counterpart of the IPv6 gateway, or of what the user has reserved', () => {
  const world = new NetworkWorld();
  const AuxiliaryAddresses = { router: 'fd00:7::3' };
  const ipv6 = { Subnet: 'fd00:7::/64', Gateway: 'fd00:7::2', AuxiliaryAddresses };
  world.network('a', { IPAM: { Config: [ipv6, { Subnet: '10.9.0.0/24' }] } });
  const id = world.serve('web', { on: ['a'], mode: 'dnsrr' });
  world.run(1_000);
  expect(world.addresses(id)).toEqual([['10.9.0.4']]);
});

test.each([
  ['fd00:7::/127', 'too small for a gateway and a task'],
  ['fd00:7::/128', 'too small for a gateway and a task'],
  ['fd00:7::/126', 'fd00:7::/126 has fewer addresses than 10.0.1.0/24'],
  ['fe80::/64', 'not a range for hosts'],
  ['ff00::/64', 'not a range for hosts'],
  ['::/0', 'not a range for hosts'],
  ['fd00:7::1/64', 'it should be fd00:7::/64'],
  ['fd00::/8', 'fd00::/8 with fd00:77::1 of node n1'],
])('the subnet %s is refused: %s', (subnet, text) => {
  const world = withPools(['10.0.0.0/8']);
  const status = { state: 'ready', message: '', addr: 'fd00:77::1' } as const;
  world.apply([patchNode('n1', { status })]);
  expect(faultOf(() => create(world, 'a', several(subnet)))).toContain(text);
});

test('networks get the free subnets of the IPv6 pools, around those that users have chosen', () => {
  const world = withPools(['fd00:1::/62', '10.0.0.0/8', '2001:db8::/64']);
  const ipv6Of = (name: string) => create(world, name, { EnableIPv6: true }).overlay?.ipv6?.subnet;
  create(world, 'chosen', { IPAM: { Config: [{ Subnet: 'fd00:1::/63' }] } });
  expect(['a', 'b', 'c'].map(ipv6Of)).toEqual([
    'fd00:1:0:2::/64',
    'fd00:1:0:3::/64',
    '2001:db8::/64',
  ]);
  expect(faultOf(() => ipv6Of('d'))).toContain('IPv6 address pools have been fully subnetted');
});

test.each([
  ['fd00::/65', 'each network needs a /64 of it'],
  ['fe80::/48', 'it is not a range for hosts'],
  ['fd00::1/48', 'it should be fd00::/48'],
])('the pool %s is refused', (pool, reason) => {
  expect(faultOf(() => checkIpv6Pool(pool))).toContain(reason);
});
