import { expect, test } from '@jest/globals';
import { ClusterNames } from '../../../../../domain/orchestration/network/names.ts';
import type {
  NetworkRow,
  ServiceRow,
  TableRow,
  TaskRow,
} from '../../../../../domain/model/network-rows.ts';

const network = (id: string, more: Partial<NetworkRow> = {}): NetworkRow => ({
  kind: 'network',
  id,
  name: id,
  overlay: { vni: 4097, subnet: '10.0.1.0/24', gateway: '10.0.1.1' },
  isInternal: false,
  isAttachable: false,
  isIngress: false,
  isEncrypted: false,
  dataPort: 4789,
  ...more,
});
const service = (id: string, more: Partial<ServiceRow> = {}): ServiceRow => ({
  kind: 'service',
  id,
  name: id,
  aliases: [],
  ports: [],
  ...more,
});
const task = (serviceId: string, slot: number, address: string, isServing = true): TaskRow => ({
  kind: 'task',
  id: `${serviceId}${slot}`,
  nodeId: 'n1',
  serviceId,
  name: `${serviceId}.${slot}.${serviceId}${slot}`,
  address,
  isServing,
});

function namesOf(tables: Readonly<Record<string, readonly TableRow[]>>): ClusterNames {
  const names = new ClusterNames();
  for (const [networkId, put] of Object.entries(tables))
    names.apply({ networkId, isWhole: true, put, remove: [] });
  return names;
}
const client = '10.0.1.9';
const shop = [
  network('shop'),
  service('web', { virtualIp: '10.0.1.2', aliases: ['Site'] }),
  task('web', 1, '10.0.1.3'),
  task('web', 2, '10.0.1.4', false),
  service('db'),
  task('db', 1, '10.0.1.5'),
  task('db', 2, '10.0.1.6'),
  task('me', 1, client),
];

test.each([
  ['web', ['10.0.1.2']],
  ['WEB', ['10.0.1.2']],
  ['site', ['10.0.1.2']],
  ['web.shop', ['10.0.1.2']],
  ['tasks.web', ['10.0.1.3']],
  ['tasks.web.shop', ['10.0.1.3']],
  ['db', ['10.0.1.5', '10.0.1.6']],
  ['web.2.web2', ['10.0.1.4']],
  ['other', undefined],
  ['tasks.other', undefined],
  ['web.example.org', undefined],
])('%s leads to %j', (name, addresses) => {
  expect(namesOf({ shop }).resolve(client, name)?.addresses).toEqual(addresses);
});

test('a name that nobody serves under now is known, and leads nowhere', () => {
  const names = namesOf({ shop: [...shop, service('new')] });
  expect(names.resolve(client, 'new')).toEqual({ addresses: [] });
  expect(names.resolve(client, 'tasks.new')).toEqual({ addresses: [] });
});

test('a container sees the names of its networks, and nobody else sees any', () => {
  const names = namesOf({
    shop,
    // the client is on both, with an address on each
    back: [network('back'), service('api', { virtualIp: '10.0.2.2' }), task('me', 1, '10.0.2.9')],
    other: [
      network('other'),
      service('secret', { virtualIp: '10.0.3.2' }),
      task('x', 1, '10.0.3.9'),
    ],
  });
  for (const from of [client, '10.0.2.9']) {
    expect(names.resolve(from, 'web')?.addresses).toEqual(['10.0.1.2']);
    expect(names.resolve(from, 'api')?.addresses).toEqual(['10.0.2.2']);
    expect(names.resolve(from, 'secret')).toBeUndefined();
    expect(names.reverse(from, '10.0.3.2')).toBeUndefined();
  }
  expect(names.resolve('10.0.1.3', 'api')).toBeUndefined();
  expect(names.resolve('192.168.0.1', 'web')).toBeUndefined();
});

/** A service and two of its tasks on a network whose addresses begin with `10.0.N`. */
const onNetwork = (
  name: string,
  n: number,
  more: Partial<NetworkRow> = {},
): readonly TableRow[] => [
  network(name, more),
  service('a', { virtualIp: `10.0.${n}.2` }),
  service('rr'),
  task('a', 1, `10.0.${n}.3`),
  task('a', 2, `10.0.${n}.4`),
  task('rr', 1, `10.0.${n}.5`),
  task('me', 1, `10.0.${n}.9`),
];

test('a service on several networks answers from one, the same for every container', () => {
  const tables = {
    n1: onNetwork('front', 1),
    n2: onNetwork('back', 2),
    n3: onNetwork('aaa', 3, { isInternal: true }),
  };
  for (const names of [
    namesOf(tables),
    namesOf(Object.fromEntries(Object.entries(tables).toReversed())),
  ])
    for (const from of ['10.0.1.9', '10.0.2.9', '10.0.3.9', '10.0.1.3']) {
      expect(names.resolve(from, 'a')).toEqual({ addresses: ['10.0.2.2'] });
      expect(names.resolve(from, 'tasks.a')).toEqual({ addresses: ['10.0.2.3', '10.0.2.4'] });
      expect(names.resolve(from, 'rr')).toEqual({ addresses: ['10.0.2.5'] });
      expect(names.resolve(from, 'tasks.a.front')).toEqual({ addresses: ['10.0.1.3', '10.0.1.4'] });
      expect(names.resolve(from, 'a.aaa')).toEqual({ addresses: ['10.0.3.2'] });
    }
  const [net, , ...rest] = onNetwork('back', 2);
  const idle = [net as TableRow, service('a'), ...rest.filter(({ id }) => !id.startsWith('a'))];
  // somebody serves on the other network only
  expect(namesOf({ ...tables, n2: idle }).resolve(client, 'tasks.a')?.addresses).toHaveLength(2);
});

/** A container that its user has put on the network. */
const attached = (id: string, nodeId: string, address: string, ...names: string[]): TaskRow => {
  const [name = '', ...aliases] = names;
  const attachedAt = Number(id.slice(1));
  return {
    kind: 'task',
    id,
    serviceId: id,
    nodeId,
    name,
    aliases,
    attachedAt,
    address,
    isServing: true,
  };
};

test('a user’s container gets no name that a service or a task has', () => {
  const taken = ['web', 'SITE', 'tasks.web', 'web.shop', 'tasks.db.shop', 'web.1.web1', 'db'];
  const names = namesOf({
    // asked first, and only there
    back: [network('back'), attached('c1', 'n2', '10.0.2.8', ...taken), task('me', 1, '10.0.2.9')],
    shop: [
      ...shop,
      attached('c1', 'n2', '10.0.1.8', 'own', ...taken),
      attached('c2', 'n2', '10.0.1.7', 'web'),
    ],
  });
  const before = namesOf({ shop });
  for (const name of taken)
    expect([name, names.resolve(client, name)]).toEqual([name, before.resolve(client, name)]);
  expect(names.resolve(client, 'own')).toEqual({ addresses: ['10.0.1.8'] });
  expect(names.resolve(client, 'own.shop')).toEqual({ addresses: ['10.0.1.8'] });
  expect(names.reverse(client, '10.0.1.8')).toBe('own.shop');
  expect(names.reverse(client, '10.0.1.7')).toBeUndefined();
});

test('the first node whose container has a name keeps it; containers of one node share it', () => {
  const rows = [
    attached('c5', 'n2', '10.0.1.15', 'cache'),
    attached('c4', 'n1', '10.0.1.14', 'other', 'cache'),
    attached('c6', 'n1', '10.0.1.16', 'cache'),
  ];
  for (const order of [rows, rows.toReversed()])
    expect(namesOf({ shop: [...shop, ...order] }).resolve(client, 'cache')).toEqual({
      addresses: ['10.0.1.14', '10.0.1.16'].toSorted(),
    });
});

test('a name whose container is lost with its node leads to another one until that is back', () => {
  const lost = { ...attached('c1', 'n1', '10.0.1.14', 'cache'), isServing: false };
  const rows = [...shop, lost, attached('c2', 'n2', '10.0.1.15', 'cache')];
  expect(namesOf({ shop: rows }).resolve(client, 'cache')).toEqual({ addresses: ['10.0.1.15'] });
});

test('a name with a dot may be one of the world outside for containers of other nodes', () => {
  const addresses = ['10.0.1.8'];
  const rows = (nodeId: string) => [...shop, attached('c1', nodeId, '10.0.1.8', 'github.com')];
  expect(namesOf({ shop: rows('n2') }).resolve(client, 'github.com')).toEqual({
    addresses,
    yields: true,
  });
  expect(namesOf({ shop: rows('n1') }).resolve(client, 'github.com')).toEqual({ addresses });
});

test('two services with one name on a network both answer to it', () => {
  const twin = service('twin', { virtualIp: '10.0.1.7', aliases: ['web'] });
  const found = namesOf({ shop: [...shop, twin] }).resolve(client, 'web');
  expect(found?.addresses.toSorted()).toEqual(['10.0.1.2', '10.0.1.7']);
});

test('addresses lead back to names', () => {
  const names = namesOf({ shop });
  expect(names.reverse(client, '10.0.1.2')).toBe('web.shop');
  expect(names.reverse(client, '10.0.1.3')).toBe('web.1.web1.shop');
  expect(names.reverse(client, '10.0.1.99')).toBeUndefined();
});

test('changes count at once: rows that change, go, and come under an address of before', () => {
  const names = namesOf({ shop });
  const change = (put: readonly TableRow[], remove: readonly string[] = []): void =>
    names.apply({ networkId: 'shop', isWhole: false, put, remove });
  change([task('web', 2, '10.0.1.4')]);
  expect(names.resolve(client, 'tasks.web')?.addresses).toEqual(['10.0.1.3', '10.0.1.4']);
  change([service('web', { virtualIp: '10.0.1.2' })], ['task/web1']);
  expect(names.resolve(client, 'site')).toBeUndefined();
  expect(names.resolve(client, 'tasks.web')?.addresses).toEqual(['10.0.1.4']);
  change([task('db', 3, '10.0.1.4')]);
  change([], ['task/web2']);
  expect(names.reverse(client, '10.0.1.4')).toBe('db.3.db3.shop');
  names.apply({
    networkId: 'shop',
    isWhole: true,
    put: [network('shop'), task('me', 1, client)],
    remove: [],
  });
  expect(names.resolve(client, 'web')).toBeUndefined();
  names.forget('shop');
  expect(names.mayResolveExternal(client)).toBe(false);
});

test('the ingress network has no names, and who is on internal networks only may not ask outside', () => {
  const ingress = [network('ingress', { isIngress: true }), ...shop.slice(1)];
  expect(namesOf({ ingress }).resolve(client, 'web')).toBeUndefined();
  expect(namesOf({ shop }).mayResolveExternal(client)).toBe(true);
  const back = [network('back', { isInternal: true }), task('me', 1, client)];
  expect(namesOf({ back }).mayResolveExternal(client)).toBe(false);
  expect(namesOf({ back, shop }).mayResolveExternal(client)).toBe(true);
});

test('on a network with IPv6, names lead to addresses of both families, and back', () => {
  const ipv6 = { subnet: 'fd00::/64', gateway: 'fd00::1' };
  const overlay = { vni: 5, subnet: '10.0.1.0/24', gateway: '10.0.1.1', ipv6 };
  const rows = [service('web', { virtualIp: '10.0.1.2' }), task('web1', 1, '10.0.1.3')];
  const names = namesOf({ shop: [{ ...network('shop'), overlay } as TableRow, ...rows] });
  expect(names.resolve('10.0.1.3', 'web')).toEqual({ addresses: ['10.0.1.2'], ipv6: ['fd00::2'] });
  expect(names.reverse('10.0.1.3', 'fd00::2')).toBe('web.shop');
  expect(names.reverse('10.0.1.3', 'fd00::99')).toBeUndefined();
});

test.each([
  ['10.0.1.21', 'kafka', ['10.0.1.21']],
  ['10.0.1.21', 'Broker.shop', ['10.0.1.21']],
  ['10.0.1.21', 'site', ['10.0.1.21', '10.0.1.2']],
  ['10.0.1.22', 'kafka', ['10.0.1.22']],
  [client, 'kafka', ['10.0.1.20']],
  ['10.0.1.3', 'web', ['10.0.1.2']],
])('during the update of an only replica, %s resolves %s to %j', (from, name, addresses) => {
  const kafka = [
    service('kafka', { virtualIp: '10.0.1.20', aliases: ['broker', 'site'], resolvesToSelf: true }),
    task('kafka', 1, '10.0.1.21'),
    task('kafka', 2, '10.0.1.22', false),
  ];
  expect(namesOf({ shop: [...shop, ...kafka] }).resolve(from, name)?.addresses).toEqual(addresses);
});

test('results are remembered until a table changes, and at most 1,000 of them', () => {
  const many = Array.from({ length: 1_000 }, (_, n) => service(`s${n}`));
  const names = namesOf({ shop: [...shop, ...many] });
  const first = names.resolve(client, 'db');
  expect(names.resolve(client, 'db')).toBe(first);
  expect(names.resolve('10.0.9.9', 'db')).toBeUndefined();
  for (const { name } of many) names.resolve(client, name);
  expect(names.resolve(client, 'db')).not.toBe(first);
  names.apply({ networkId: 'shop', isWhole: false, put: [], remove: ['task/db1'] });
  expect(names.resolve(client, 'db')?.addresses).toEqual(['10.0.1.6']);
  names.forget('shop');
  expect(names.resolve(client, 'db')).toBeUndefined();
});
