import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { ipv4Text } from '../../domain/common/ipv4.ts';
import type { TableRow } from '../../domain/model/network-rows.ts';
import { DeviceNames } from '../../netplane/links/names.ts';
import { Presence } from '../../netplane/presence.ts';
import { Problems } from '../../netplane/problems.ts';
import { run } from '../../netplane/run.ts';
import { Table } from '../../netplane/tables/tables.ts';
import { Traffic } from '../../netplane/traffic.ts';
import { aNetworkRow } from '../unit/domain/orchestration/network/state.ts';
import { median } from './statistics.ts';

const services = 10_000;
const backends = 3;
const self = 'self';
const first = 10 * 2 ** 24 + 2 ** 20;

/** ms. */
export interface RuleTimes {
  /** All services at once. */
  readonly loadMs: number;
  readonly changeMs: number;
  /** A thousand changes. */
  readonly changesMs: number;
}

/** The rules of a node for so many services, in the kernel of a network namespace: all at once, one change, and a thousand. */
export async function measureRules(progress: (line: string) => void): Promise<RuleTimes> {
  const netns = `natswarm-b-${randomBytes(4).toString('hex')}`;
  await run(['ip', 'netns', 'add', netns]);
  try {
    const table = new Table('net');
    const change = { networkId: 'net', isWhole: true, put: rows(), remove: [] };
    table.apply(change);
    const presence = new Presence(table);
    const nothing = (): Promise<void> => Promise.resolve();
    const machine = {
      ip: nothing,
      bridge: nothing,
      conntrack: nothing,
      connections: async () => ({ text: '', retentionS: 0 }),
      peers: async () => new Map(),
      // asked before the first load only, when the namespace is new
      tables: async () => [],
      nft: async (text: string) => {
        await run(['ip', 'netns', 'exec', netns, 'nft', '-f', '-'], text);
      },
    };
    const traffic = new Traffic({
      self,
      names: new DeviceNames('ns'),
      machine,
      problems: new Problems((_, fields) => progress(JSON.stringify(fields))),
      presences: new Map([['net', presence]]),
      hadNetworks: false,
      hostPorts: { review: nothing, closed: () => [] },
      sleepers: { watch: () => undefined },
      localBridges: () => [],
    });
    const timed = async (keys: readonly string[]): Promise<number> => {
      const began = performance.now();
      traffic.updateSettings(presence, keys);
      if (!(await traffic.direct())) throw new Error('the rules were not taken');
      return performance.now() - began;
    };
    const loadMs = await timed(change.put.map(({ kind, id }) => `${kind}/${id}`));
    progress(`${services} services of ${backends} tasks: ${loadMs.toFixed(0)} ms`);
    const turn = (n: number): string => {
      const row = table.get('task', `t${n}.0`);
      if (row !== undefined)
        table.apply({
          networkId: 'net',
          isWhole: false,
          put: [{ ...row, isServing: !row.isServing }],
          remove: [],
        });
      return `service/s${n}`;
    };
    const changes: number[] = [];
    for (let n = 0; n < 20; n++) {
      // changes without a pause count as a burst, and are delayed (netplane/pace.ts)
      await sleep(500);
      changes.push(await timed([turn(n)]));
    }
    const many = performance.now();
    await Promise.all(Array.from({ length: 1_000 }, (_, n) => timed([turn(n)])));
    return { loadMs, changeMs: median(changes), changesMs: performance.now() - many };
  } finally {
    await run(['ip', 'netns', 'del', netns]);
  }
}

function rows(): readonly TableRow[] {
  const network = aNetworkRow({
    overlay: { vni: 4_097, subnet: '10.16.0.0/14', gateway: '10.16.0.1' },
  });
  const all: TableRow[] = [network, { kind: 'node', id: self, addr: '192.0.2.1' }];
  for (let n = 0; n < services; n++) {
    const at = first + 2 + n * (backends + 1);
    const common = { kind: 'service', id: `s${n}`, name: `s${n}`, aliases: [], ports: [] } as const;
    all.push({ ...common, virtualIp: ipv4Text(at) });
    for (let b = 0; b < backends; b++)
      all.push({
        kind: 'task',
        id: `t${n}.${b}`,
        nodeId: 'other',
        serviceId: `s${n}`,
        name: `s${n}.${b}`,
        address: ipv4Text(at + 1 + b),
        isServing: true,
      });
  }
  return all;
}
