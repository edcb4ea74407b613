import { expect, test } from '@jest/globals';
import { modeReplyFrom, tunnelReportFrom } from '../../../../../bus/probe-bodies.ts';
import { limits } from '../../../../../domain/common/limits.ts';
import { mtuOption } from '../../../../../domain/model/network.ts';
import {
  declaredMtuOf,
  encryptsTraffic,
} from '../../../../../domain/orchestration/network/encryption.ts';
import { exposureFinding } from '../../../../../domain/orchestration/network/exposure.ts';
import {
  planProbes,
  probeProblems,
  problemLines,
} from '../../../../../domain/orchestration/network/tunnel-checks.ts';
import { encryptionProblems } from '../../../../../domain/monitoring/problems/encryption.ts';
import { clusterOf } from '../planners/world.ts';
import { publish, removeWireguard, withProxy } from '../../proxy/world.ts';
import { aNetwork } from './state.ts';

test('a site keeps its network and its tasks when it is deployed again after the switch', () => {
  const world = withProxy();
  world.send('encryption.set', { off: true });
  publish(world, 'web', { host: 'web.example' });
  world.run(5_000);
  const before = [world.service('web').spec, world.tasks('web')];
  world.send('encryption.set', {});
  world.request('web', {});
  world.run(60_000);
  expect([world.service('web').spec, world.tasks('web')]).toEqual(before);
});

test('turning it on needs every node; repeating it or turning it off needs none', () => {
  const world = withProxy();
  world.lose('n2');
  expect(world.send('encryption.set', {})).toEqual({ changed: false });
  expect(world.send('encryption.set', { off: true })).toEqual({ changed: true });
  expect(() => world.send('encryption.set', {})).toThrow('n2 is down');
  expect(encryptsTraffic(world.store)).toBe(false);
});

test('a node without WireGuard gets no proxy, even as its only node, until encryption is off', () => {
  const world = withProxy();
  world.addNode('n3');
  removeWireguard(world, 'n3');
  world.send('proxy.enable', { email: 'ops@example.org', constraints: ['node.id==n3'] });
  const statesOnNode = (): readonly string[] => {
    world.run(60_000);
    return Array.from(world.store.tasksOfNode('n3'), ({ status }) => status.state);
  };
  expect(statesOnNode()).toEqual(['pending']);
  expect(encryptionProblems(world.store, world.now)).toMatchObject([
    { name: 'n3', what: expect.stringContaining('has no WireGuard') },
  ]);
  world.send('encryption.set', { off: true });
  expect(statesOnNode()).toEqual(['running']);
  expect(encryptionProblems(world.store, world.now)).toEqual([]);
});

test.each([
  [{ Options: {} }, undefined],
  [{ Options: { [mtuOption]: '1400' } }, 1_320],
  [{ Options: { [mtuOption]: '8950' } }, 8_870],
  [{ Options: { [mtuOption]: '1300' }, EnableIPv6: true }, 1_280],
  [{ Options: { [mtuOption]: '1300', encrypted: '' } }, 1_300],
] as const)('in an encrypted swarm, the network %j has the MTU %s', (spec, mtu) => {
  expect(declaredMtuOf(withProxy().store, aNetwork('net', 1, spec).spec)).toBe(mtu);
});

test('the check of one node has the other ready nodes only open their tunnels', () => {
  const world = withProxy(clusterOf(3));
  world.lose('n3');
  expect(Object.fromEntries(planProbes(world.store, 'n2'))).toEqual({ n1: [], n2: ['n1'] });
});

test('a path is named once, and is not blamed for a node that is silent or has no tunnel', () => {
  const reports = new Map([
    ['n1', { unreachable: ['n2', 'n3', 'n4'] }],
    ['n2', { unreachable: ['n1', 'n3', 'n4'] }],
    ['n3', { error: 'Address in use', unreachable: [] }],
    ['n4', undefined],
  ]);
  const problems = probeProblems(clusterOf(4).store, reports);
  expect(problems.map(({ NodeIDs }) => NodeIDs)).toEqual([['n3'], ['n4'], ['n1', 'n2']]);
});

test('a hostile report cannot name other paths, print control characters or grow without bound', () => {
  const { store } = clusterOf(40);
  const ids = Array.from(store.list('node'), ({ id }) => id);
  const invented = tunnelReportFrom({ unreachable: Array<string>(100_000).fill('stranger') });
  expect(invented?.unreachable).toHaveLength(limits.meshNodesMax);
  expect(probeProblems(store, new Map([['n1', invented]]))).toEqual([]);
  const { error = '' } =
    tunnelReportFrom({ error: '\u001b[2J\n'.repeat(9_999), unreachable: [] }) ?? {};
  expect(error).toMatch(/^\P{Cc}+$/u);
  expect(error.length).toBeLessThanOrEqual(limits.statusTextLengthMax);
  expect(tunnelReportFrom({ unreachable: 'n2' })).toBeUndefined();
  expect(modeReplyFrom({ mode: 'down' })).toBeUndefined();
  const all = probeProblems(store, new Map(ids.map((id) => [id, { unreachable: ids }])));
  expect(all).toHaveLength(limits.tunnelProblemsMax);
  expect(problemLines(all)).toHaveLength(22);
});

test('doctor fails on a node without WireGuard only if the swarm is encrypted, and has another node', () => {
  const [plain, sealed] = [{ id: 'n1' }, { id: 'n1', encryptsTraffic: true }] as const;
  expect(exposureFinding([plain, { id: 'n2' }], 'n1').verdict).toBe('ok');
  expect(exposureFinding([sealed], 'n1').verdict).toBe('ok');
  expect(exposureFinding([sealed, { id: 'n2' }], 'n1').verdict).toBe('bad');
});

test('a node that "node add" has left paused becomes a problem, unlike one that the user has paused', () => {
  const world = withProxy();
  const names = (): readonly string[] =>
    encryptionProblems(world.store, world.now).map(({ name }) => name);
  world.node('n1', { spec: { Availability: 'pause' } });
  world.node('n2', { spec: { Availability: 'pause', Labels: { 'tunnel.unchecked': 'true' } } });
  expect(names()).toEqual([]);
  world.run(60_000);
  expect(names()).toEqual(['n2']);
  world.node('n2', { spec: { Availability: 'active' } });
  expect(names()).toEqual([]);
});

test('a node that blocks its own output is named in place of its paths', () => {
  const reports = new Map([
    ['n1', { unreachable: ['n2'] }],
    ['n2', { unreachable: ['n1'], isOutputBlocked: true }],
  ]);
  expect(probeProblems(clusterOf(2).store, reports)).toMatchObject([
    { NodeIDs: ['n2'], Remedy: expect.stringContaining('-I OUTPUT -o nsw0 -d 169.254.64.0/20') },
  ]);
});
