import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { ClusterNames } from '../../../../domain/orchestration/network/names.ts';
import type { Upstreams } from '../../../../netplane/dns/ports.ts';
import { nameSource, resolvConf } from '../../../../netplane/dns/resolv-conf.ts';
import { aNetworkRow } from '../../domain/orchestration/network/state.ts';

const gateway = '10.0.1.1';
const linesFor = (config: Parameters<typeof resolvConf>[1], ofMachine = ''): readonly string[] =>
  resolvConf(gateway, config, ofMachine).trim().split('\n');

test('a container asks its gateway, and has the search domains and options of the machine', () => {
  const ofMachine = [
    '# made by somebody',
    'domain\told.example',
    'search corp.example\tdev.example # of the office',
    'options edns0 trust-ad',
    ' options\ttimeout:1 ; in short',
    'sortlist 10.0.0.0',
  ].join('\n');
  expect(linesFor(undefined, ofMachine)).toEqual([
    'nameserver 10.0.1.1',
    'search corp.example dev.example',
    'options ndots:0 edns0 trust-ad timeout:1',
  ]);
  expect(linesFor({}, 'search a.example\ndomain\tb.example c.example\noptions ndots:2')).toEqual([
    'nameserver 10.0.1.1',
    'search b.example',
    'options ndots:2',
  ]);
});

test('what the service says holds instead', () => {
  const own = { Nameservers: ['1.1.1.1', 'fe80::1%eth0'], Search: ['.'], Options: ['rotate'] };
  expect(linesFor(own, 'search corp.example\noptions edns0')).toEqual([
    'nameserver 10.0.1.1',
    '# others: 1.1.1.1 fe80::1%eth0',
    'options ndots:0 rotate',
  ]);
});

test('what an earlier version has stored adds no lines', () => {
  const own = {
    Nameservers: ['dns.example', '1.1.1.1\nnameserver 6.6.6.6', '9.9.9.9'],
    Search: ['a.example\nnameserver 6.6.6.6', 'b.example'],
    Options: ['rotate\rnameserver 6.6.6.6', 'edns0'],
  };
  expect(linesFor(own)).toEqual([
    'nameserver 10.0.1.1',
    '# others: 9.9.9.9',
    'search b.example',
    'options ndots:0 edns0',
  ]);
});

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'resolv-'));
});
afterEach(() => rmSync(dir, { recursive: true }));

function asked(ofMachine?: string, ofTask?: string, runDir = dir): Upstreams {
  const names = new ClusterNames();
  const address = '10.0.1.9';
  const task = { kind: 'task', id: 't1', nodeId: 'n1', serviceId: 's1', name: 'a.1.t1' } as const;
  const put = [aNetworkRow(), { ...task, address, isServing: true }];
  names.apply({ networkId: 'net', isWhole: true, put, remove: [] });
  const file = join(dir, 'machine');
  if (ofMachine !== undefined) writeFileSync(file, ofMachine);
  if (ofTask !== undefined) writeFileSync(join(dir, 't1'), ofTask);
  return nameSource(names, runDir, () => 0.5, file, dir).upstreams(address);
}
const upstreams = (ofMachine?: string, ofTask?: string): readonly string[] =>
  asked(ofMachine, ofTask).servers;

test.each([
  ['', 5_000],
  ['options timeout:2\tattempts:1', 2_000],
  ['options timeout:2 edns0\noptions\ttimeout:0', 1_000],
  ['options timeout:600', 5_000],
  ['options timeout:x', 5_000],
])('with %j an answer is waited for as long as the client waits', (options, timeoutMs) => {
  const servers = ['10.0.0.1', '10.0.0.2'];
  const text = `nameserver 10.0.0.1\nnameserver 10.0.0.2\n${options}`;
  expect(asked(text)).toEqual({ servers, timeoutMs });
});

test('with rotate it is not always the first server that is asked first', () => {
  const text = 'nameserver 10.0.0.1\nnameserver 10.0.0.2\noptions rotate';
  expect(upstreams(text)).toEqual(['10.0.0.2', '10.0.0.1']);
  const own = `nameserver ${gateway}\noptions ndots:0 timeout:3\n`;
  expect(asked(text, own)).toEqual({ servers: ['10.0.0.1', '10.0.0.2'], timeoutMs: 3_000 });
});

test.each([
  ['nameserver 10.0.0.1 # of the office\nnameserver\t10.0.0.2;x', ['10.0.0.1', '10.0.0.2']],
  ['  nameserver \t 10.0.0.1  \r\nnameserver fe80::1%eth0', ['10.0.0.1', 'fe80::1%eth0']],
  ['#nameserver 10.0.0.1\n; nameserver 10.0.0.2\nnameserver 10.0.0.3', ['10.0.0.3']],
  ['nameserver dns.example\nnameserver 10.0.0.999\nnameserver', ['127.0.0.1']],
  ['nameservers 10.0.0.1', ['127.0.0.1']],
  [undefined, ['127.0.0.1']],
])('of a machine with %j names are asked of %j', (text, servers) => {
  expect(upstreams(text)).toEqual(servers);
});

test('a service’s own name servers are asked, but for those that an earlier version has written as names', () => {
  const ofMachine = 'nameserver 10.0.0.1';
  const own = (servers: string): string => `nameserver ${gateway}\n# others: ${servers}\n`;
  expect(upstreams(ofMachine, own('9.9.9.9 dns.example'))).toEqual(['9.9.9.9']);
  expect(upstreams(ofMachine, own('dns.example'))).toEqual(['10.0.0.1']);
  expect(upstreams(ofMachine, `nameserver ${gateway}\n`)).toEqual(['10.0.0.1']);
});

test('the servers of a standalone container are left to the engine only if it can ask them all', () => {
  const standalone = (...Nameservers: string[]): Upstreams =>
    asked('', resolvConf(gateway, { Nameservers }, ''), join(dir, 'empty'));
  const servers = ['192.0.2.1', '192.0.2.2', '192.0.2.3'];
  expect(standalone(...servers.slice(0, 2)).leftToEngine).toBe('all-names');
  expect(standalone(...servers)).toEqual({ servers, timeoutMs: 5_000 });
});
