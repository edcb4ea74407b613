import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import type { NodeNetplane } from '../../../actors/agent/ports/networks.ts';
import type { Task } from '../../../domain/model/objects.ts';
import { ClusterNames as DnsNames } from '../../../domain/orchestration/network/names.ts';
import type { TableRow, TaskRow } from '../../../domain/model/network-rows.ts';
import { createNetplane } from '../../../netplane/netplane.ts';
import { TableFiles } from '../../../netplane/tables/table-files.ts';
import { TableStore } from '../../../netplane/tables/tables.ts';
import { settle } from '../../support/settle.ts';
import { aNetworkRow } from '../domain/orchestration/network/state.ts';
import { Host, keysInMemory } from './host.ts';

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'devices-'));
});
afterEach(() => rmSync(dir, { recursive: true }));

const taskOn = (id: string): TaskRow => ({
  kind: 'task',
  id,
  nodeId: 'n1',
  serviceId: 's1',
  name: id,
  address: '10.0.0.2',
  isServing: false,
});

const planeOn = (host: Host): NodeNetplane =>
  createNetplane({
    nodeId: 'n1',
    tables: new TableStore(new TableFiles(join(dir, 'tables')), new DnsNames()),
    machine: host.machine,
    networks: host.engine,
    dns: { listen: () => Promise.resolve(), close: () => Promise.resolve() },
    resolvDir: join(dir, 'resolv'),
    published: { read: () => [], write: () => undefined },
    ipInTask: () => Promise.resolve(undefined),
    hadNetworks: false,
    newTunnel: () => {
      throw new Error('nothing is encrypted here');
    },
    keyStore: keysInMemory(),
    report: () => undefined,
  });

const network = aNetworkRow({
  overlay: { vni: 5, subnet: '10.0.0.0/24', gateway: '10.0.0.1' },
});

const attach = (plane: NodeNetplane, id: string, more: Partial<Task> = {}) =>
  plane.attach(
    {
      id,
      spec: { ContainerSpec: { Image: '' }, ForceUpdate: 0 },
      addresses: [{ networkId: 'net', address: '10.0.0.2' }],
      ...more,
    },
    new AbortController().signal,
  );

test('a task whose network the node cannot make says what to do', async () => {
  const host = new Host();
  host.engine.create = () => Promise.reject(new Error('invalid pool request: Pool overlaps'));
  const plane = planeOn(host);
  await plane.apply({ networkId: 'net', isWhole: true, put: [network, taskOn('t1')], remove: [] });
  await expect(attach(plane, 't1')).rejects.toThrow(/Pool overlaps.*another subnet/);
});

test('a task that comes while its network is being removed gets it made anew', async () => {
  const host = new Host();
  const plane = planeOn(host);
  const tell = (put: readonly TableRow[], remove: readonly string[] = [], isWhole = false) =>
    plane.apply({ networkId: 'net', isWhole, put, remove });
  await tell([network, taskOn('t1')], [], true);
  await attach(plane, 't1');
  expect(host.networks.size).toBe(1);

  let release = (): void => undefined;
  host.mayRemove = () =>
    new Promise((resolve) => {
      release = resolve;
    });
  await tell([], ['task/t1']);
  const checked = plane.check();
  await settle();
  void tell([taskOn('t2')]);
  const attached = attach(plane, 't2');
  await settle();
  release();
  await attached;
  expect(host.networks.size).toBe(1);
  await checked;
});

const port = (PublishMode: 'host' | 'ingress'): Partial<Task> => ({
  endpoint: { Mode: 'vip', Ports: [{ Protocol: 'tcp', TargetPort: 80, PublishMode }] },
});
const ofUser = { spec: { ContainerSpec: { Image: '' }, ForceUpdate: 0, Runtime: 'attachment' } };

test.each([
  ['has no ports', {}, 0],
  ['has a port on the mesh', port('ingress'), 0],
  ['has a port on its host', port('host'), 1],
  ['is a container of a user', ofUser, 1],
  ['was attached by an earlier daemon', undefined, 1],
] as const)(
  'a started task that %s: the engine’s firewall is read only if it may have a new port',
  async (_, fields, expected) => {
    const host = new Host();
    const plane = planeOn(host);
    const put = [network, taskOn('t0'), taskOn('t1')];
    await plane.apply({ networkId: 'net', isWhole: true, put, remove: [] });
    await attach(plane, 't0');
    if (fields !== undefined) await attach(plane, 't1', fields);
    let reads = 0;
    let rules = '';
    Object.assign(host.machine, {
      firewall: async () => ((reads += 1), { published: ['10.0.0.2 . tcp . 80'] }),
      nft: async (text: string) => void (rules += text),
    });
    const started = { ...taskOn('t1'), isServing: true };
    await plane.apply({ networkId: 'net', isWhole: false, put: [started], remove: [] });
    expect(reads).toBe(expected);
    expect(/published_by_engine.*10\.0\.0\.2 \. tcp \. 80/.test(rules)).toBe(expected === 1);
  },
);

test.each([
  ['works', true],
  ['fails', false],
])(
  'a started task causes a full repair only if hairpin by sysfs fails: it %s',
  async (_, works) => {
    const host = new Host();
    const plane = planeOn(host);
    await plane.apply({
      networkId: 'net',
      isWhole: true,
      put: [network, taskOn('t1')],
      remove: [],
    });
    await attach(plane, 't1');
    const links = jest.spyOn(host.machine, 'links');
    const hairpin = jest.spyOn(host.machine, 'hairpin').mockResolvedValue(works);
    const started = { ...taskOn('t1'), isServing: true };
    await plane.apply({ networkId: 'net', isWhole: false, put: [started], remove: [] });
    expect(hairpin.mock.calls).toEqual([[{ bridge: 'ns-net', vxlan: 'nsxnet', mtu: 1_450 }]]);
    expect(links.mock.calls.length > 0).toBe(!works);
  },
);
