import { expect, test } from '@jest/globals';
import type { ContainerInspectInfo } from 'dockerode';
import { gatewayOf } from '../../../engine/dns-gateways.ts';
import { dnsGatewayLabel } from '../../../domain/orchestration/network/container-dns.ts';

const gateway = '10.0.1.1';
const hostile = `${gateway} }; flush ruleset`;

test.each([
  [gateway, gateway, 'net', gateway],
  [gateway, '192.0.2.53', 'net', undefined],
  [gateway, gateway, 'host', undefined],
  [gateway, gateway, 'container:other', undefined],
  [hostile, hostile, 'net', undefined],
])('the label %s, with the first server %s on %s, bypasses %s', (label, first, mode, expected) => {
  const container = {
    Config: { Labels: { [dnsGatewayLabel]: label } },
    HostConfig: { Dns: [first], NetworkMode: mode },
  } as unknown as ContainerInspectInfo;
  expect(gatewayOf(container)).toBe(expected);
});
