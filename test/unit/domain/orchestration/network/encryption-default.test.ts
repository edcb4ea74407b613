import { describe, expect, test } from '@jest/globals';
import { nodesTableId } from '../../../../../domain/model/network-rows.ts';
import type { Cluster, NodeDescription } from '../../../../../domain/model/objects.ts';
import { recoveryId } from '../../../../../domain/model/recovery.ts';
import {
  ingressOf,
  tablesOfNode,
  tableOf,
} from '../../../../../domain/orchestration/network/table.ts';
import { touchedRows } from '../../../../../domain/orchestration/network/touched.ts';
import { encryptionProblems } from '../../../../../domain/monitoring/problems/encryption.ts';
import { type Change, patchNode, patchOf } from '../../../../../domain/store/changes.ts';
import { clusterOf, specOf, type World } from '../planners/world.ts';
import { removeWireguard } from '../../proxy/world.ts';

function describeNode(world: World, id: string, more: Partial<NodeDescription>): void {
  const description = { ...(world.store.node(id)?.description as NodeDescription), ...more };
  world.apply([patchNode(id, { description })]);
}

const problemsOf = (world: World): readonly string[] =>
  encryptionProblems(world.store, world.now).map(({ kind }) => kind);

function statesOfOverlayTasks(world: World): readonly string[] {
  world.send('network.create', { spec: { Name: 'back', Driver: 'overlay' } });
  const task = { Networks: [{ Target: 'back' }] };
  world.send('service.create', { spec: specOf('web', { task, Mode: { Global: {} } }) });
  world.run(10_000);
  return Array.from(world.store.list('task'), ({ status }) => status.state);
}

describe('a single node without WireGuard', () => {
  function single(description: Partial<NodeDescription> = { addr: '10.0.0.1' }): World {
    const world = clusterOf(1);
    const rootCa = { tokens: { worker: 'W', manager: 'M' } } as Cluster['rootCa'];
    world.apply([patchOf('cluster', 'c', { rootCa })]);
    removeWireguard(world, 'n1');
    describeNode(world, 'n1', description);
    return world;
  }
  const join = (world: World): unknown =>
    world.send('node.join', { nodeId: 'a'.repeat(25), token: 'W', pin: 'a'.repeat(64) });

  test('runs tasks on overlay networks, and has no problem', () => {
    const world = single();
    expect(statesOfOverlayTasks(world)).toEqual(['running']);
    expect(problemsOf(world)).toEqual([]);
  });

  test.each([
    ['wireguard-tools', (world: World) => describeNode(world, 'n1', { wireguardKey: 'key' })],
    ['swarm encrypt --off', (world: World) => world.send('encryption.set', { off: true })],
  ])('refuses a second node until the remedy "%s"', (remedy, follow) => {
    const world = single();
    expect(() => join(world)).toThrow(remedy);
    follow(world);
    expect(join(world)).toEqual({ role: 'worker' });
  });

  test('admits one before its agent has reported, because its key may be on the way', () => {
    expect(join(single({}))).toEqual({ role: 'worker' });
  });

  test.each([{}, { isDrill: true, finishedAt: 1 }])('admits one in the restore %j', (restore) => {
    const world = single();
    world.apply([{ op: 'put', kind: 'recovery', object: { id: recoveryId, restore } } as Change]);
    expect(join(world)).toEqual({ role: 'worker' });
  });
});

describe('a plain swarm of an earlier release', () => {
  function unchosen(nodes: number): World {
    const world = clusterOf(nodes);
    world.apply([patchOf('cluster', 'c', { encryptsTraffic: undefined })]);
    world.run(60_000);
    return world;
  }

  test.each([
    [false, true],
    [true, false],
  ])('has a problem until encryption is set, with off: %s', (off, isEncrypted) => {
    const world = unchosen(2);
    expect(problemsOf(world)).toEqual(['encryption-unchosen']);
    expect(world.send('encryption.set', { off })).toEqual({ changed: isEncrypted });
    expect(world.store.cluster()?.encryptsTraffic).toBe(isEncrypted);
    expect(problemsOf(world)).toEqual([]);
  });

  test('has none with one node', () => {
    expect(problemsOf(unchosen(1))).toEqual([]);
  });
});

describe('the ingress network of an encrypted swarm', () => {
  function create(world: World, Subnet: string): void {
    const IPAM = { Config: [{ Subnet }] };
    world.send('network.create', {
      spec: { Name: 'door', Driver: 'overlay', Ingress: true, IPAM },
    });
    world.run(1_000);
  }
  function remove(world: World): void {
    world.send('network.remove', { id: ingressOf(world.store)?.id });
    world.run(1_000);
  }
  const indexesIn = (world: World, id = nodesTableId): readonly (number | undefined)[] =>
    tableOf(world.store, id).flatMap((row) => (row.kind === 'node' ? [row.mesh?.index] : []));

  test('is removed and replaced while all nodes keep their addresses in the tunnel', () => {
    const world = clusterOf(2);
    create(world, '10.9.0.0/24');
    remove(world);
    world.addNode('n3');
    expect(statesOfOverlayTasks(world)).toEqual(['running', 'running', 'running']);
    expect(indexesIn(world)).toEqual([1, 2, 3]);
    create(world, '10.8.0.0/24');
    expect(indexesIn(world)).toEqual([1, 2, 3]);
    for (const { mesh } of world.store.list('node')) expect(mesh?.address).toMatch(/^10\.8\.0\./);
  });

  test('keeps no node from other networks when it is full', () => {
    const world = clusterOf(7);
    create(world, '10.9.0.0/29');
    expect(indexesIn(world, ingressOf(world.store)?.id)).toContain(undefined);
    expect(indexesIn(world)).not.toContain(undefined);
    expect(statesOfOverlayTasks(world)).toEqual(Array(7).fill('running'));
  });

  test('is the only list of nodes after --off, until it is removed', () => {
    const world = clusterOf(2);
    create(world, '10.9.0.0/24');
    const touched: string[] = [];
    world.onApplied = (applied) =>
      touched.push(...(touchedRows(world.store, applied).get(nodesTableId) ?? []));
    world.send('encryption.set', { off: true });
    expect(touched.splice(0)).toEqual(['node/n1', 'node/n2']);
    expect(tablesOfNode(world.store, 'n1').has(nodesTableId)).toBe(false);
    expect(indexesIn(world)).toEqual([]);
    remove(world);
    expect(new Set(touched)).toEqual(new Set(['node/n1', 'node/n2']));
    expect(indexesIn(world)).toEqual([1, 2]);
  });
});
