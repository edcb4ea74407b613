import { describe, expect, test } from '@jest/globals';
import type { NodeDescription } from '../../../../../domain/model/objects.ts';
import { rowKey, type TableRow } from '../../../../../domain/model/network-rows.ts';
import {
  ingressOf,
  tablesOfNode,
  tableOf,
  tableRowOf,
} from '../../../../../domain/orchestration/network/table.ts';
import { TableDigest } from '../../../../../domain/orchestration/network/table-digest.ts';
import { touchedRows } from '../../../../../domain/orchestration/network/touched.ts';
import type { Change } from '../../../../../domain/store/changes.ts';
import { Store } from '../../../../../domain/store/store.ts';
import { Random } from '../../../../../simulation/random.ts';
import { patchTask, put, status } from './state.ts';

const ingress = put.network('ing', 9, { Ingress: true });

function storeOf(...changes: readonly Change[]): Store {
  const store = new Store();
  store.apply({ index: 1, at: 0, changes: [put.cluster(), ...changes] });
  return store;
}
const keysOf = (store: Store, networkId: string): readonly string[] =>
  tableOf(store, networkId)
    .map(({ kind, id }) => `${kind}/${id}`)
    .toSorted();

describe('the table of a network', () => {
  const state = [
    put.network('net', 1, { Options: { encrypted: '', 'com.docker.network.driver.mtu': '1400' } }),
    put.network('other', 2),
    ingress,
    put.node('n1'),
    put.node('n2', { mesh: { index: 2, address: '10.9.255.2' } }),
    put.service('s1', ['net', 'other']),
    put.service('s2', ['net'], { endpoint: { virtualIps: [], ports: [] } }),
    put.task('t1', 'n1', ['net']),
    put.task('t2', 'n2', ['other'], { isServing: true }),
    put.task('t3', 'n2', ['net'], { status: status('pending') }),
    put.task('t4', 'n2', ['net'], { status: status('failed') }),
  ];

  test('has the nodes with tasks on it, and the services and tasks of it', () => {
    const store = storeOf(...state);
    expect(keysOf(store, 'net')).toEqual(['network/net', 'node/n1', 'service/s1', 'task/t1']);
    expect(keysOf(store, 'other')).toEqual(['network/other', 'node/n2', 'service/s1', 'task/t2']);
    expect([...tablesOfNode(store, 'n2')].toSorted()).toEqual(['ing', 'other']);
  });

  test('of the ingress network has every node, and what the mesh publishes', () => {
    const port = { Protocol: 'tcp', TargetPort: 80, PublishedPort: 8080 } as const;
    const ports = [
      { ...port, PublishMode: 'ingress' },
      { ...port, PublishMode: 'host' },
    ] as const;
    const store = storeOf(
      ...state,
      put.service('s3', ['net'], { endpoint: { virtualIps: [], ports } }),
    );
    expect(keysOf(store, 'ing')).toEqual(['network/ing', 'node/n1', 'node/n2', 'service/s3']);
    expect(tableRowOf(store, 'ing', 'service/s3')).toMatchObject({ ports: [ports[0]] });
    expect(tableRowOf(store, 'ing', 'node/n2')).toMatchObject({ mesh: { index: 2 } });
  });

  test('tells what nodes need', () => {
    const store = storeOf(...state);
    const rows: Record<string, TableRow | undefined> = Object.fromEntries(
      tableOf(store, 'net').map((row) => [row.kind, row]),
    );
    expect(rows).toEqual({
      network: {
        kind: 'network',
        id: 'net',
        name: 'net',
        overlay: { vni: 4_097, subnet: '10.1.0.0/16', gateway: '10.1.0.1' },
        isInternal: false,
        isAttachable: false,
        isIngress: false,
        isEncrypted: true,
        mtu: 1_400,
        dataPort: 4_789,
      },
      node: { kind: 'node', id: 'n1', addr: '192.168.0.1' },
      service: {
        kind: 'service',
        id: 's1',
        name: 's1',
        aliases: [],
        virtualIp: '10.9.9.9',
        ports: [],
      },
      task: {
        kind: 'task',
        id: 't1',
        nodeId: 'n1',
        serviceId: 's1',
        name: 'web.1.t1',
        address: '10.0.7.7',
        isServing: false,
      },
    });
  });

  test('a task is found by the ID of its container, which others may have as its hostname', () => {
    const container = { id: 'c0ffee'.repeat(10), pid: 1, exitCode: 0 };
    const started = patchTask('t1', { status: { ...status('starting'), container } });
    expect(tableRowOf(storeOf(...state, started), 'net', 'task/t1')).toMatchObject({
      aliases: ['c0ffeec0ffee'],
    });
  });

  test.each(['github.com', 'web', 's2', '', 'C0FFEE'.repeat(11), '../../etc/passwd'])(
    'what a node says of a container makes no name where it is no ID: %s',
    (id) => {
      const container = { id, pid: 1, exitCode: 0 };
      const started = patchTask('t1', { status: { ...status('starting'), container } });
      expect(tableRowOf(storeOf(...state, started), 'net', 'task/t1')).not.toHaveProperty(
        'aliases',
      );
    },
  );

  test('an only replica serves while it is wanted, even if its node is down', () => {
    const serves = (...more: readonly Change[]) =>
      (tableRowOf(storeOf(...state, ...more), 'other', 'task/t2') as { isServing?: boolean })
        ?.isServing;
    const down = { status: { state: 'down', message: '', addr: '' } } as const;
    expect(serves()).toBe(true);
    expect(serves(patchTask('t2', { desired: 'shutdown' }))).toBe(false);
    expect(serves(put.node('n2', down))).toBe(true);
    expect(serves(patchTask('t2', { status: status('failed') }))).toBeUndefined();
  });
});

/** A cluster in which anything may change. */
function drawChange(random: Random, store: Store): Change {
  const node = `n${random.int(1, 4)}`;
  const networks = ['ing', 'net', 'other'].filter(() => random.chance(0.5));
  const task = `t${random.int(1, 12)}`;
  const states = ['pending', 'assigned', 'running', 'shutdown', 'orphaned'] as const;
  switch (random.int(1, 9)) {
    case 1:
      return { op: 'delete', kind: 'task', id: task };
    case 2:
      return { op: 'delete', kind: 'node', id: node };
    case 3:
      return put.node(node, {
        ...(random.chance(0.5) && { mesh: { index: random.int(1, 9), address: '' } }),
        ...(random.chance(0.5) && { stoppedAt: 1, heldUntil: 9, unansweredAt: random.int(0, 1) }),
        ...(random.chance(0.5) && { unreachableAt: 1 }),
        description: { hostname: random.pick(['a', 'b']) } as NodeDescription,
        status: {
          state: random.pick(['ready', 'down'] as const),
          message: '',
          addr: random.pick(['', '1.1.1.1']),
        },
      });
    case 4:
      return random.chance(0.3)
        ? { op: 'delete', kind: 'service', id: 's1' }
        : put.service('s1', networks);
    case 5:
      return random.chance(0.3)
        ? { op: 'delete', kind: 'network', id: 'ing' }
        : put.network('ing', random.int(5, 9), { Ingress: true });
    default:
      if (store.task(task) === undefined)
        return put.task(task, node, networks, {
          spec: { ContainerSpec: { Image: 'i', Hostname: '{{.Node.Hostname}}' }, ForceUpdate: 0 },
        });
      return patchTask(task, {
        status: {
          ...status(random.pick(states)),
          ...(random.chance(0.5) && {
            container: { id: random.pick(['a', 'b']), pid: 1, exitCode: 0 },
          }),
        },
        desired: random.pick(['running', 'shutdown'] as const),
        isServing: random.chance(0.5) ? true : undefined,
      });
  }
}

const texts = (store: Store, networkId: string): Map<string, string> =>
  new Map(tableOf(store, networkId).map((row) => [rowKey(row), JSON.stringify(row)]));

test.each([1, 2, 3, 4, 5])(
  'whatever changes, the rows that are touched are all that change (seed %i)',
  (seed) => {
    const random = new Random(seed);
    const store = storeOf(put.network('net', 1), put.network('other', 2), ingress);
    const tables = new Map<string, Map<string, string>>();
    for (let index = 2; index < 500; index++) {
      const applied = store.apply({ index, at: 0, changes: [drawChange(random, store)] });
      for (const [networkId, keys] of touchedRows(store, applied))
        for (const key of keys) {
          const row = tableRowOf(store, networkId, key);
          if (row === undefined) tables.get(networkId)?.delete(key);
          else tables.get(networkId)?.set(key, JSON.stringify(row));
        }
      for (const { id } of store.list('network')) {
        const whole = texts(store, id);
        const kept = tables.get(id) ?? whole;
        expect(kept).toEqual(whole);
        tables.set(id, kept);
      }
      if (ingressOf(store) === undefined) tables.delete('ing');
    }
  },
);

test('digests are those of the rows, whatever came before and in whatever order', () => {
  const row = (id: number, address = ''): TableRow => ({
    kind: 'node',
    id: `n${id}`,
    addr: address,
  });
  const digest = new TableDigest();
  for (let i = 0; i < 1_000; i++) expect(digest.put(row(i, 'old'))).toBe(true);
  for (let i = 999; i >= 0; i--) digest.put(row(i));
  for (let i = 500; i < 1_000; i++) expect(digest.remove(`node/n${i}`)).toBe(true);
  const other = new TableDigest();
  for (let i = 499; i >= 0; i--) other.put(row(i));
  expect(digest.total).toBe(other.total);
  expect(digest.sums).toEqual(other.sums);
  expect(digest.put(row(1))).toBe(false);
  expect(digest.remove('node/n500')).toBe(false);
  digest.put(row(1, 'new'));
  const buckets = digest.sums.flatMap((sum, i) => (sum === other.sums[i] ? [] : i));
  expect(buckets).toHaveLength(1);
  expect([...digest.keysIn(buckets[0] as number)]).toContain('node/n1');
  expect(digest.total).not.toBe(other.total);
});
