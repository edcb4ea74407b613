import { expect, test } from '@jest/globals';
import type { ContainerSpec } from '../../../../domain/model/spec.ts';
import { checkDns } from '../../../../domain/spec/dns.ts';

type DnsConfig = NonNullable<ContainerSpec['DNSConfig']>;

const specWith = (DNSConfig: DnsConfig) => ({
  Name: 'web',
  Labels: {},
  Mode: { Replicated: { Replicas: 1 } },
  TaskTemplate: { ContainerSpec: { Image: 'i', DNSConfig }, ForceUpdate: 0 },
});
const check = (config: DnsConfig, before?: DnsConfig) => (): void =>
  checkDns(specWith(config), before && specWith(before));

test('name servers are IP addresses', () => {
  for (const address of ['1.1.1.1', '::1', 'fe80::1%eth0', 'fe80::1%2', '::ffff:1.1.1.1'])
    expect(check({ Nameservers: [address] })).not.toThrow();
  for (const other of ['dns.example', '', '1.1.1.1:53', '01.1.1.1', '1.1.1.1 ', '1.1.1.1%eth0'])
    expect(check({ Nameservers: ['1.1.1.1', other] })).toThrow(`bad nameserver address ${other}:`);
});

test('no value adds a line to the container’s file', () => {
  const more = 'x\nnameserver 6.6.6.6';
  expect(check({ Nameservers: [`1.1.1.1\n${more}`] })).toThrow('bad nameserver address 1.1.1.1�');
  expect(check({ Search: [more] })).toThrow('bad DNS search domain x�nameserver 6.6.6.6: ');
  expect(check({ Options: ['rotate', more] })).toThrow('bad DNS option x�');
  expect(check({ Search: ['a.example', '.', ''], Options: ['ndots:1'] })).not.toThrow();
});

test('what a service has had since before can stay while it is changed otherwise', () => {
  const before = { Nameservers: ['dns.example'] };
  expect(check(before, before)).not.toThrow();
  expect(check({ Nameservers: ['dns.example', 'ns.example'] }, before)).toThrow('ns.example');
  expect(check({ Search: ['a\nb'] }, before)).toThrow('search');
});
