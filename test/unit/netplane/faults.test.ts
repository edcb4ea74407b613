// What a node reports about its networks, on a virtual clock.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import type { NodeNetplane } from '../../../actors/agent/ports/networks.ts';
import { limits } from '../../../domain/common/limits.ts';
import type { NetworkRow, NodeRow, TableRow } from '../../../domain/model/network-rows.ts';
import type { Task } from '../../../domain/model/objects.ts';
import { ClusterNames } from '../../../domain/orchestration/network/names.ts';
import type { IpInTask } from '../../../netplane/links/reply-routes.ts';
import type { ProbeOutcome } from '../../../netplane/links/tunnel-probe.ts';
import { createNetplane } from '../../../netplane/netplane.ts';
import { TableFiles } from '../../../netplane/tables/table-files.ts';
import { TableStore } from '../../../netplane/tables/tables.ts';
import { VirtualClock } from '../../../simulation/virtual-clock.ts';
import { settle } from '../../support/settle.ts';
import { range } from '../../support/tier.ts';
import { aNetworkRow } from '../domain/orchestration/network/state.ts';
import { Host, keysInMemory } from './host.ts';

let dir: string;
let host: Host;
let clock: VirtualClock;
let scope: AbortController;
let plane: NodeNetplane;
let probed: string[];
let resets: string[];
let deaf: Set<string>;
let tunnelOutcome: ProbeOutcome;
let ipInTask: IpInTask;

const done = (): Promise<void> => Promise.resolve();

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'faults-'));
  [host, clock, scope] = [new Host(), new VirtualClock(), new AbortController()];
  [probed, resets, deaf, tunnelOutcome] = [[], [], new Set(), 'responded'];
  const realNow = performance.now.bind(performance);
  jest.spyOn(performance, 'now').mockImplementation(() => realNow() + clock.now());
  host.machine.openEcho = async () => ({
    async probe(address) {
      probed.push(address);
      if (address.startsWith('169.254.')) return tunnelOutcome;
      return deaf.has(address) ? 'silent' : 'responded';
    },
    close: () => undefined,
  });
  plane = createNetplane({
    nodeId: 'n1',
    tables: new TableStore(new TableFiles(join(dir, 'tables')), new ClusterNames()),
    machine: host.machine,
    networks: host.engine,
    dns: { listen: done, close: done },
    ipInTask: (...args) => ipInTask(...args),
    resolvDir: join(dir, 'resolv'),
    published: { read: () => [], write: () => undefined },
    hadNetworks: false,
    newTunnel: () => ({
      obstacle: async () => undefined,
      isUp: async () => true,
      open: done,
      setPeers: done,
      resetEndpoint: async ({ endpoint }) => void resets.push(endpoint),
      close: done,
    }),
    keyStore: keysInMemory(),
    report: () => undefined,
  });
});
afterEach(() => {
  scope.abort();
  jest.restoreAllMocks();
  rmSync(dir, { recursive: true });
});

const node = (n: number, more: Partial<NodeRow> = {}): NodeRow => ({
  kind: 'node',
  id: `n${n}`,
  addr: `192.0.2.${n}`,
  wireguardKey: `key${n}`,
  mesh: { index: n, address: `10.0.0.${n}` },
  ...more,
});

const taskOn = (n: number, address: string): TableRow => ({
  kind: 'task',
  id: `t${n}`,
  nodeId: `n${n}`,
  serviceId: 's1',
  name: `t${n}`,
  address,
  isServing: true,
});

/** Gives this node a task on the network 10.0.N.0/24, whose ID is `netN`. */
function share(
  n: number,
  rows: readonly TableRow[],
  more: Partial<NetworkRow> = {},
): Promise<void> {
  const overlay = { vni: n, subnet: `10.0.${n}.0/24`, gateway: `10.0.${n}.1`, ...more.overlay };
  const id = `net${n}`;
  const network = aNetworkRow({ id, name: id, ...more, overlay });
  const put = [network, node(1), taskOn(1, `10.0.${n}.2`), ...rows];
  return plane.apply({ networkId: id, isWhole: true, put, remove: [] });
}

let running: Promise<void> | undefined;
async function pass(seconds: number): Promise<void> {
  running ??= plane.maintain(clock, scope.signal).finally(() => (running = undefined));
  for (await settle(); seconds > 0; seconds--) {
    clock.advance(1_000);
    await settle();
  }
}
afterEach(() => {
  scope.abort();
  return running;
});

test('a peer is silent after five probes in 40 s, and no longer after one reply', async () => {
  await share(1, [node(2), node(3), node(4, { isDown: true })]);
  deaf = new Set(['192.0.2.2', '192.0.2.4']);
  await pass(39);
  expect(plane.faults()).toEqual({});
  await pass(1);
  expect(plane.faults()).toEqual({ silentPeers: ['n2'] });
  deaf.clear();
  await pass(10);
  expect(plane.faults()).toEqual({});
});

test('a node that does not hear itself reports no peer', async () => {
  await share(1, [node(2)]);
  deaf = new Set(['192.0.2.2', '127.0.0.1']);
  await pass(90);
  expect(plane.faults()).toEqual({});
});

test('the rate of probes is fixed, and all peers take turns', async () => {
  const peers = range(2, 102).map((n) => node(n));
  await Promise.all([share(1, peers), share(2, peers)]);
  await pass(0);
  expect(probed).toHaveLength(limits.pathProbesPerRound);
  await pass(20);
  expect([probed.length, new Set(probed).size]).toEqual([3 * limits.pathProbesPerRound, 100]);
});

test('a silent tunnel gets its advertised endpoint again, and a switch of the encryption starts the count anew', async () => {
  await share(1, [node(2)], { isEncrypted: true });
  await plane.check();
  await pass(10);
  expect(resets).toEqual([]);
  tunnelOutcome = 'silent';
  await pass(10);
  expect(resets).toEqual(['192.0.2.2:7946']);
  await pass(40);
  expect(plane.faults()).toEqual({ silentTunnelPeers: ['n2'] });
  deaf.add('192.0.2.2');
  await share(1, [node(2)]);
  await pass(10);
  expect(plane.faults()).toEqual({});
});

test('a firewall that blocks the output into the tunnel is this node’s failure, with its remedy', async () => {
  await share(1, [node(2)], { isEncrypted: true });
  tunnelOutcome = 'blocked';
  await pass(61);
  expect(plane.faults()).toEqual({ networkError: expect.stringContaining('iptables -I OUTPUT') });
});

test('a network whose peers fail does not hold up another, and is reported after a minute', async () => {
  const ip = host.machine.ip.bind(host.machine);
  const applied: string[] = [];
  host.machine.ip = async (lines) => {
    if (lines.some((line) => /^neigh .* dev nsxnet1 /.test(line))) throw new Error('no neighbor');
    applied.push(...lines);
    await ip(lines);
  };
  await Promise.all([share(1, [node(2)]), share(2, [node(2)])]);
  await plane.check();
  const add = (n: number): Promise<void> =>
    plane.apply({
      networkId: `net${n}`,
      isWhole: false,
      put: [taskOn(2, `10.0.${n}.3`)],
      remove: [],
    });
  const failing = add(1);
  await add(2);
  expect(applied).toContainEqual(expect.stringMatching(/^neigh replace 10.0.2.3 /));
  await pass(55);
  expect(plane.faults()).toEqual({});
  await pass(6);
  expect(plane.faults()).toEqual({ networkError: 'network net1: no neighbor' });
  host.machine.ip = ip;
  await plane.check();
  await failing;
  expect(plane.faults()).toEqual({});
});

test('tolerated states are not reported', async () => {
  host.machine.nft = async (text) => {
    if (text === 'add table bridge natswarm') throw new Error('Operation not supported');
  };
  host.machine.acceptPackets = () => Promise.reject(new Error('inet firewalld: not permitted'));
  host.machine.openEcho = () => Promise.reject(new Error('EADDRINUSE'));
  await share(1, [node(2)]);
  await pass(120);
  expect(plane.faults()).toEqual({});
});

test('only a task beside an IPv6 network gets routes for its replies, again after a failure', async () => {
  const batches: string[] = [];
  let error: Error | undefined = new Error('no namespace');
  ipInTask = async (_, args, input = '') => {
    if (error) throw error;
    return args.includes('show') ? '[]' : String(batches.push(input));
  };
  const ipv6 = { subnet: 'fd00:2::/64', gateway: 'fd00:2::1' };
  await share(0, [], { isIngress: true });
  await share(1, []);
  await share(2, [], { overlay: { ipv6 } as NetworkRow['overlay'] });
  const taskWith = (n: number): Task =>
    ({
      id: `on${n}`,
      spec: { ContainerSpec: {} },
      endpoint: { Ports: [{ Protocol: 'udp', TargetPort: 53, PublishMode: 'ingress' }] },
      addresses: [0, n].map((i) => ({ networkId: `net${i}`, address: `10.0.${i}.2` })),
    }) as unknown as Task;
  for (const n of [1, 2]) await plane.routeReplies(taskWith(n));
  error = undefined;
  await plane.check();
  await plane.routeReplies(taskWith(2));
  expect(batches).toEqual([
    expect.stringMatching(/via 10.0.0.1 [^]*ipproto 17 sport 53 [^]*from 10.0.0.2 /),
  ]);
});

test('the tunnel’s guard returns after a flush that a task’s change has noticed before a check', async () => {
  await share(1, [node(2)], { isEncrypted: true });
  await plane.check();
  const loaded = new Set<string>();
  host.machine.tables = async () => (loaded.has('natswarm') ? ['ip', 'bridge'] : []);
  host.machine.nft = async (text) => {
    const table = /^table ip (\w+) \{/m.exec(text)?.[1];
    if (table !== undefined) loaded.add(table);
    else if (!loaded.has('natswarm')) throw new Error('nft: No such file or directory');
  };
  const put = [{ ...taskOn(1, '10.0.1.3'), id: 'other' } as TableRow];
  await plane.apply({ networkId: 'net1', isWhole: false, put, remove: [] });
  expect([...loaded]).toEqual(['natswarm']);
  await plane.check();
  expect([...loaded]).toEqual(['natswarm', 'tunnel_natswarm']);
});
