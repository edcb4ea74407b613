import { expect, test } from '@jest/globals';
import type { ServiceRow, TableRow, TaskRow } from '../../../../domain/model/network-rows.ts';
import { heldVerdict } from '../../../../netplane/connections/held.ts';
import { Table } from '../../../../netplane/tables/tables.ts';
import { type RowSettings, settingsOf } from '../../../../netplane/tables/row-settings.ts';
import { aNetworkRow } from '../../domain/orchestration/network/state.ts';

const self = 'n1';
const node = (n: number): TableRow => ({
  kind: 'node',
  id: `n${n}`,
  addr: `192.0.2.${n}`,
  mesh: { index: n, address: `10.255.0.${n}` },
});
const task = (n: number, nodeId: string, isServing = true): TaskRow => ({
  kind: 'task',
  id: `t${n}`,
  nodeId,
  serviceId: 'web',
  name: `web.${n}`,
  address: `10.0.1.1${n}`,
  isServing,
});
const service = (more: Partial<ServiceRow> = {}): ServiceRow => ({
  kind: 'service',
  id: 'web',
  name: 'web',
  aliases: [],
  ports: [{ Protocol: 'tcp', TargetPort: 80, PublishedPort: 8_080, PublishMode: 'ingress' }],
  ...more,
});

function tableWith(fields: Parameters<typeof aNetworkRow>[0], ...rows: TableRow[]): Table {
  const network = aNetworkRow(fields);
  const table = new Table('net');
  const put = [network, node(1), node(2), ...rows];
  table.apply({ networkId: 'net', isWhole: true, put, remove: [] });
  return table;
}
const elementsOf = ({ elements }: RowSettings): readonly string[] =>
  elements.map(([name, value]) => (value === '' ? name : `${name} = ${value}`));

test('a published port leads to the tasks that serve', () => {
  const table = tableWith({ isIngress: true }, service(), task(1, self), task(2, 'n2', false));
  expect(elementsOf(settingsOf(table, 'service/web', self))).toEqual([
    'ip targets 10.0.1.11 . tcp . 80',
    'ip targets 10.0.1.12 . tcp . 80',
    'ip tcp_backends 8080 . 0 = 10.0.1.11 . 80',
    'ip tcp_services 8080 = goto tcp_1',
  ]);
});

test('to those of this node only, where the service wants it and has some here', () => {
  const rows = [service({ prefersLocal: true }), task(1, self), task(2, 'n2'), task(3, 'n2')];
  const table = tableWith({ isIngress: true }, ...rows);
  const counts = (at: string): string | undefined =>
    elementsOf(settingsOf(table, 'service/web', at)).at(-1);
  expect(counts(self)).toBe('ip tcp_services 8080 = goto tcp_1');
  expect(counts('n2')).toBe('ip tcp_services 8080 = goto tcp_2');
  expect(counts('n3')).toBe('ip tcp_services 8080 = goto tcp_3');
});

test.each([
  ['0.0.0.0', 'ip tcp_services 8080 = goto tcp_1'],
  ['192.0.2.7', 'ip tcp_at_address 192.0.2.7 . 8080 = goto tcp_1'],
  ['eth1', 'ip tcp_at_device "eth1" . 8080 = goto tcp_1'],
])('published at %s only', (bind, element) => {
  const table = tableWith({ isIngress: true }, service({ bind }), task(1, 'n2'));
  expect(elementsOf(settingsOf(table, 'service/web', self)).at(-1)).toBe(element);
});

test('a target is open to other services only if one of its ports is published on all addresses', () => {
  const port = (PublishedPort: number, TargetPort: number, bind: string) =>
    ({ Protocol: 'tcp', PublishMode: 'ingress', PublishedPort, TargetPort, bind }) as const;
  const boundPorts = [
    port(1, 80, '127.0.0.1'),
    port(2, 81, 'eth1'),
    port(3, 81, '192.0.2.7'),
    port(4, 82, '0.0.0.0'),
  ];
  const table = tableWith({ isIngress: true }, service({ boundPorts }), task(1, 'n2', false));
  expect(elementsOf(settingsOf(table, 'service/web', self))).toEqual([
    'ip targets 10.0.1.11 . tcp . 80',
    'ip bound_targets 10.0.1.11 . tcp . 80',
    'ip bound_targets 10.0.1.11 . tcp . 81',
    'ip targets 10.0.1.11 . tcp . 82',
  ]);
});

test('a virtual address is refused while nobody serves', () => {
  const table = tableWith({}, service({ virtualIp: '10.0.1.2' }), task(1, 'n2', false));
  expect(elementsOf(settingsOf(table, 'service/web', self))).toEqual(['ip idle 10.0.1.2']);
});

test.each([
  [false, '192.0.2.2'],
  [true, '169.254.64.2'],
])('packets to a task elsewhere (encrypted: %p) go to %s', (isEncrypted, remote) => {
  const table = tableWith({ isEncrypted }, service(), task(1, 'n2'));
  expect(settingsOf(table, 'task/t1', self).peers).toEqual([
    ['neigh 10.0.1.11', '02:42:0a:00:01:0b'],
    ['fdb 02:42:0a:00:01:0b', remote],
  ]);
});

test('each subnet of a network has its own devices, and packets pass between them', () => {
  const more = [{ vni: 4_098, subnet: '10.0.9.0/24', gateway: '10.0.9.1' }];
  const overlay = { vni: 4_097, subnet: '10.0.1.0/24', gateway: '10.0.1.1', more };
  const rows = [
    service({ virtualIp: '10.0.1.2' }),
    task(1, 'n2'),
    { ...task(2, 'n2'), address: '10.0.9.2' },
  ];
  const table = tableWith({ overlay }, ...rows);
  const of = (key: string, subnet: number): RowSettings => settingsOf(table, key, self, subnet);
  expect([0, 1].map((n) => of('task/t2', n).peers.length)).toEqual([0, 2]);
  expect([0, 1].map((n) => of('task/t1', n).peers.length)).toEqual([2, 0]);
  expect(elementsOf(of('service/web', 0))).toContain('ip vip_backends 10.0.1.2 . 1 = 10.0.9.2');
  expect(of('service/web', 1)).toEqual({ peers: [], elements: [] });
  expect(elementsOf(of('network/net', 1))).toEqual([
    'ip networks 10.0.9.0/24',
    'ip within 10.0.9.0/24 . 10.0.1.0/24',
    'ip across 10.0.9.0/24 . 10.0.1.0/24',
    'ip within 10.0.9.0/24 . 10.0.9.0/24',
    'ip gateways 10.0.9.1',
    'ip carried 4098 = 4098',
    'ip6 carried 4098 = 4098',
  ]);
});

test('on a network with IPv6 every address has its counterpart', () => {
  const ipv6 = { subnet: 'fd00::/64', gateway: 'fd00::1' };
  const overlay = { vni: 4_097, subnet: '10.0.1.0/24', gateway: '10.0.1.1', ipv6 };
  const table = tableWith(
    { overlay },
    service({ virtualIp: '10.0.1.2' }),
    task(1, 'n2'),
    task(2, self),
  );
  expect(settingsOf(table, 'task/t1', self).peers).toEqual([
    ['neigh 10.0.1.11', '02:42:0a:00:01:0b'],
    ['neigh fd00::b', '02:42:0a:00:01:0b'],
    ['fdb 02:42:0a:00:01:0b', '192.0.2.2'],
  ]);
  const web = settingsOf(table, 'service/web', self);
  expect(web.peers.map(([name]) => name)).toEqual(['neigh 10.0.1.2', 'neigh fd00::2']);
  expect(elementsOf(web).slice(3)).toEqual([
    'ip6 vip_backends fd00::2 . 0 = fd00::b',
    'ip6 vip_backends fd00::2 . 1 = fd00::c',
    'ip6 vip_services fd00::2 = goto vip_2',
  ]);
  expect(elementsOf(settingsOf(table, 'task/t2', self))).toContain('ip6 hairpin fd00::c . fd00::c');
});

test('an ingress network with IPv6 publishes ports by both, unless they are for one address', () => {
  const ipv6 = { subnet: 'fd00::/64', gateway: 'fd00::1' };
  const overlay = { vni: 4_096, subnet: '10.0.0.0/16', gateway: '10.0.0.1', ipv6 };
  const publish = (bind?: string): readonly string[] => {
    const own = service(bind === undefined ? {} : { bind });
    const table = tableWith({ overlay, isIngress: true }, own, task(1, 'n2'));
    return elementsOf(settingsOf(table, 'service/web', self)).filter((one) =>
      one.startsWith('ip6'),
    );
  };
  const backend = 'ip6 tcp_backends 8080 . 0 = fd00::10b . 80';
  const target = 'ip6 targets fd00::10b . tcp . 80';
  const bound = 'ip6 bound_targets fd00::10b . tcp . 80';
  expect(publish()).toEqual([target, backend, 'ip6 tcp_services 8080 = goto tcp_1']);
  expect(publish('eth1')).toEqual([bound, backend, 'ip6 tcp_at_device "eth1" . 8080 = goto tcp_1']);
  expect(publish('192.0.2.7')).toEqual([bound]);
});

test('clients of a service that sleeps wait, and connections are counted where the service wants it', () => {
  const sleeper = service({ isCounted: true, holdsClients: true });
  const verdict = heldVerdict('web');
  const held = tableWith({ isIngress: true }, sleeper);
  expect(elementsOf(settingsOf(held, 'service/web', self))).toEqual([
    `ip tcp_services 8080 = ${verdict}`,
  ]);
  const bound = tableWith({ isIngress: true }, { ...sleeper, bind: '192.0.2.7' });
  expect(elementsOf(settingsOf(bound, 'service/web', self))).toEqual([
    `ip tcp_at_address 192.0.2.7 . 8080 = ${verdict}`,
  ]);
  const back = tableWith({}, { ...sleeper, virtualIp: '10.0.1.2' });
  expect(elementsOf(settingsOf(back, 'service/web', self))).toEqual([
    'ip idle 10.0.1.2',
    `ip vip_services 10.0.1.2 = ${verdict}`,
  ]);
  const awake = tableWith({ isIngress: true }, sleeper, task(1, self));
  expect(elementsOf(settingsOf(awake, 'service/web', self)).at(-1)).toBe(
    'ip tcp_services 8080 = goto tcp_1_counted',
  );
});
