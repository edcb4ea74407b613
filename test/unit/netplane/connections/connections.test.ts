import { expect, test } from '@jest/globals';
import { openConnections, countedAddresses } from '../../../../netplane/connections/connections.ts';
import { Table } from '../../../../netplane/tables/tables.ts';
import { aNetworkRow } from '../../domain/orchestration/network/state.ts';

const text = `
tcp      6 431997 ESTABLISHED src=192.0.2.9 dst=192.0.2.1 sport=40836 dport=8080 src=10.0.1.5 dst=192.0.2.9 sport=80 dport=40836 [ASSURED] mark=16384 use=1
tcp      6 59 CLOSE_WAIT src=10.0.1.9 dst=10.0.1.2 sport=40837 dport=80 src=10.0.1.6 dst=10.0.1.9 sport=80 dport=40837 [ASSURED] mark=24576 use=1
tcp      6 431990 ESTABLISHED src=fd00::9 dst=fd00::2 sport=4 dport=80 src=fd00::5 dst=fd00::9 sport=80 dport=4 [ASSURED] mark=16384 use=1
udp      17 25 src=192.0.2.9 dst=192.0.2.1 sport=5 dport=53 [UNREPLIED] src=10.0.1.7 dst=192.0.2.9 sport=53 dport=5 mark=16384 use=1
tcp      6 118 TIME_WAIT src=192.0.2.9 dst=192.0.2.1 sport=6 dport=81 src=10.0.1.8 dst=192.0.2.9 sport=80 dport=6 [ASSURED] mark=16384 use=1
tcp      6 90 TIME_WAIT src=192.0.2.9 dst=192.0.2.1 sport=7 dport=82 src=10.0.1.10 dst=192.0.2.9 sport=80 dport=7 [ASSURED] mark=16384 use=1
tcp      6 431990 ESTABLISHED src=192.0.2.9 dst=192.0.2.1 sport=8 dport=83 src=10.0.1.99 dst=192.0.2.9 sport=80 dport=8 [ASSURED] mark=16384 use=1
`;

test('open connections are counted for the service whose task responds; one that has just closed shows that it is in use', () => {
  const services = new Map([
    ['10.0.1.5', 'web'],
    ['10.0.1.6', 'web'],
    ['fd00::5', 'web'],
    ['10.0.1.7', 'dns'],
    ['10.0.1.8', 'short'],
    ['10.0.1.10', 'idle'],
  ]);
  expect([...openConnections({ text, retentionS: 120 }, services)]).toEqual([
    ['web', 3],
    ['dns', 1],
    ['short', 0],
  ]);
  expect(openConnections({ text: '', retentionS: 120 }, services).size).toBe(0);
});

test('only services with such a target have addresses to look for', () => {
  const table = new Table('net');
  const ipv6 = { subnet: 'fd00::/64', gateway: 'fd00::1' };
  const overlay = { vni: 4_097, subnet: '10.0.1.0/24', gateway: '10.0.1.1', ipv6 };
  const service = { kind: 'service', name: '', aliases: [], ports: [] } as const;
  const task = { kind: 'task', nodeId: 'n1', name: '', isServing: true } as const;
  const apply = (isCounted: object): unknown =>
    table.apply({
      networkId: 'net',
      isWhole: true,
      put: [
        aNetworkRow({ overlay }),
        { ...service, id: 'web', ...isCounted },
        { ...service, id: 'plain' },
        { ...task, id: 't1', serviceId: 'web', address: '10.0.1.5' },
        { ...task, id: 't2', serviceId: 'plain', address: '10.0.1.6' },
      ],
      remove: [],
    });
  apply({});
  expect(countedAddresses([table])).toBeUndefined();
  apply({ isCounted: true });
  expect([...(countedAddresses([table]) ?? [])]).toEqual([
    ['10.0.1.5', 'web'],
    ['fd00::5', 'web'],
  ]);
});
