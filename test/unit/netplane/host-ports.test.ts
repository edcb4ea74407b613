import { expect, test } from '@jest/globals';
import type { MeshPort } from '../../../domain/orchestration/network/host-listeners.ts';
import type { ServiceRow } from '../../../domain/model/network-rows.ts';
import { HostPorts, listenersIn } from '../../../netplane/host-ports.ts';
import type { Presence } from '../../../netplane/presence.ts';
import { Problems } from '../../../netplane/problems.ts';
import { Table } from '../../../netplane/tables/tables.ts';
import { aNetworkRow } from '../domain/orchestration/network/state.ts';

const ss = `udp   UNCONN 0      0       127.0.0.53%lo:53         0.0.0.0:*    users:(("systemd-resolve",pid=512,fd=13))
udp   UNCONN 0      0             0.0.0.0:4789       0.0.0.0:*
tcp   LISTEN 0      128           0.0.0.0:22         0.0.0.0:*    users:(("sshd",pid=700,fd=3),("sshd",pid=701,fd=3))
tcp   LISTEN 0      511          10.0.0.2:53         0.0.0.0:*
tcp   LISTEN 0      511         192.0.2.1:81         0.0.0.0:*
tcp   LISTEN 0      511                 *:82               *:*
tcp   LISTEN 0      511              [::]:83            [::]:*
tcp   LISTEN 0      511             [::1]:84            [::]:*
tcp   LISTEN 0      511 [::ffff:127.0.0.1]:85              *:*
tcp   LISTEN 0      511     [fe80::1]%eth0:86           [::]:*
`;

const service = (PublishedPort: number, more: Partial<ServiceRow> = {}): ServiceRow => ({
  kind: 'service',
  id: `s${PublishedPort}`,
  name: 's',
  aliases: [],
  ports: [{ Protocol: 'tcp', PublishMode: 'ingress', PublishedPort, TargetPort: 80 }],
  ...more,
});

function nodeWith(stored: readonly MeshPort[] | undefined, hasIpv6 = false) {
  const table = new Table('net');
  const host = { sockets: ss as string | Error, stored, looks: 0 };
  const { overlay } = aNetworkRow();
  const ipv6 = hasIpv6 && { ipv6: { subnet: 'fd00::/64', gateway: 'fd00::1' } };
  const network = aNetworkRow({ isIngress: true, overlay: { ...overlay, ...ipv6 } });
  const publish = (...services: readonly ServiceRow[]): unknown =>
    table.apply({ networkId: 'net', isWhole: true, put: [network, ...services], remove: [] });
  publish();
  const ports = new HostPorts({
    machine: {
      listeners: async () => {
        host.looks += 1;
        if (host.sockets instanceof Error) throw host.sockets;
        return listenersIn(host.sockets);
      },
      uplink: (address) => (address === '192.0.2.1' ? 'eth0' : undefined),
    },
    presences: new Map([['net', { dns: '10.0.0.2' } as Presence]]),
    problems: new Problems(() => undefined),
    tables: { all: () => [table] },
    published: { read: () => host.stored, write: (now) => void (host.stored = now) },
  });
  return { host, ports, publish };
}

test.each([
  ['tcp/22', '', false, ['sshd']],
  ['tcp/22', '192.0.2.9', false, ['sshd']],
  ['udp/22', '', false, []],
  ['udp/53', '', false, ['systemd-resolve']],
  ['udp/53', '192.0.2.1', false, []],
  ['tcp/53', '', false, []],
  ['tcp/81', 'eth0', false, ['']],
  ['tcp/81', 'eth1', false, []],
  ['tcp/82', '', false, ['']],
  ['tcp/83', '', false, []],
  ['tcp/83', '', true, ['']],
  ['tcp/83', '192.0.2.1', true, []],
  ['tcp/84', '', true, []],
  ['tcp/85', '', false, ['']],
  ['tcp/86', '', true, ['']],
])(
  '%s at "%s" (IPv6: %s) would take the connections of %j',
  async (key, bind, hasIpv6, programs) => {
    const held = await nodeWith([], hasIpv6).ports.heldPorts([{ key, bind }]);
    expect(held.map(({ program }) => program)).toEqual(programs);
  },
);

test('a port is closed until it is found free, and then stays open without another look', async () => {
  const { host, ports, publish } = nodeWith([]);
  publish(service(22), service(8080), service(82, { takesOver: true }));
  expect(ports.closed()).toEqual(['tcp/22', 'tcp/8080']);
  await ports.review();
  expect([ports.closed(), ports.held]).toEqual([['tcp/22'], ['tcp/22']]);
  host.sockets = '';
  await ports.review();
  Object.assign(host, { sockets: ss, looks: 0 });
  await ports.review();
  expect([ports.closed(), ports.held, host.looks]).toEqual([[], [], 0]);
  const rebooted = nodeWith(host.stored);
  rebooted.publish(service(22));
  await rebooted.ports.review();
  expect(rebooted.ports.closed()).toEqual([]);
});

test('an upgraded node keeps its ports, and checks one that is published again', async () => {
  const { host, ports, publish } = nodeWith(undefined);
  publish(service(22));
  await ports.review();
  expect(ports.closed()).toEqual([]);
  publish();
  await ports.review();
  expect(host.stored).toEqual([]);
  publish(service(22));
  await ports.review();
  expect(ports.closed()).toEqual(['tcp/22']);
});

test('a port stays closed while the listeners cannot be read', async () => {
  const { host, ports, publish } = nodeWith([]);
  host.sockets = new Error('spawn ss ENOENT');
  publish(service(8080));
  await ports.review();
  expect(ports.closed()).toEqual(['tcp/8080']);
});
