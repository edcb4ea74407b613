import { expect, test } from '@jest/globals';
import { heldDns } from '../../../../domain/orchestration/network/container-dns.ts';
import { strayQueries } from '../../../../netplane/connections/stray-queries.ts';

const gateway = '10.0.1.1';
const flow = (server: string, responder: string, port = 53): string =>
  `udp      17 25 src=10.0.1.7 dst=${server} sport=4000 dport=${port} [UNREPLIED] src=${responder} dst=10.0.1.7 sport=53 dport=4000 mark=0 use=1\n`;

test('only DNS flows to a gateway that were not redirected are deleted', () => {
  const kept =
    flow(gateway, heldDns.address) +
    flow('192.0.2.1', '172.17.0.2') +
    flow(gateway, '172.17.0.3', 5353);
  const stray = flow(gateway, gateway).repeat(2) + flow(gateway, '172.17.0.2');
  expect(strayQueries(kept + stray, new Set([gateway]))).toEqual([
    '-D -p udp -d 10.0.1.1 --orig-port-dst 53 -r 10.0.1.1',
    '-D -p udp -d 10.0.1.1 --orig-port-dst 53 -r 172.17.0.2',
  ]);
});

test('a flow that began with a late response of the gateway is deleted', () => {
  const response = (server: string): string =>
    `udp      17 25 src=${server} dst=10.0.1.7 sport=53 dport=4000 src=10.0.1.7 dst=${server} sport=4000 dport=53 mark=0 use=1\n`;
  expect(strayQueries(response(gateway) + response('192.0.2.1'), new Set([gateway]))).toEqual([
    '-D -p udp -s 10.0.1.1 --orig-port-src 53',
  ]);
});
