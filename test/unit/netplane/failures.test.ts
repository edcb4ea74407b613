import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { ClusterNames } from '../../../domain/orchestration/network/names.ts';
import type { TableRow } from '../../../domain/model/network-rows.ts';
import type { TunnelControl } from '../../../netplane/links/encryption.ts';
import { createNetplane } from '../../../netplane/netplane.ts';
import { TableFiles } from '../../../netplane/tables/table-files.ts';
import { TableStore } from '../../../netplane/tables/tables.ts';
import { aNetworkRow } from '../domain/orchestration/network/state.ts';
import { Host, keysInMemory } from './host.ts';

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'failures-'));
});
afterEach(() => rmSync(dir, { recursive: true }));

const node: TableRow = {
  kind: 'node',
  id: 'n1',
  addr: '192.0.2.1',
  mesh: { index: 1, address: '10.0.0.1' },
};
const task: TableRow = {
  kind: 'task',
  id: 't1',
  nodeId: 'n1',
  serviceId: 's1',
  name: 't1',
  address: '10.0.0.2',
  isServing: true,
};

const sleeper: TableRow = {
  kind: 'service',
  id: 's2',
  name: 'nap',
  aliases: [],
  virtualIp: '10.0.1.9',
  ports: [],
  isCounted: true,
  holdsClients: true,
};

/** Rejects whatever it is asked while it is broken. */
function failing<T extends object>(part: T, state: { isBroken: boolean }): T {
  return new Proxy(part, {
    get: (target, name, receiver) => {
      const own: unknown = Reflect.get(target, name, receiver);
      if (typeof own !== 'function' || name === 'uplink' || name === 'arrivals') return own;
      return (...args: unknown[]) =>
        state.isBroken
          ? Promise.reject(new Error(`${String(name)} fails`))
          : (own.apply(target, args) as unknown);
    },
  });
}

test.each(['machine', 'engine', 'dns', 'tunnel'] as const)(
  'what fails of the %s is told, and mended when it works again',
  async (broken) => {
    const host = new Host();
    const state = { isBroken: false };
    const as = <T extends object>(name: string, part: T): T =>
      name === broken ? failing(part, state) : part;
    const done = (): Promise<void> => Promise.resolve();
    const tunnel: TunnelControl = {
      obstacle: () => Promise.resolve(undefined),
      isUp: () => Promise.resolve(true),
      open: done,
      setPeers: done,
      resetEndpoint: done,
      close: done,
    };
    const problems = new Set<string>();
    const plane = createNetplane({
      nodeId: 'n1',
      tables: new TableStore(new TableFiles(join(dir, 'tables')), new ClusterNames()),
      machine: as('machine', host.machine),
      networks: as('engine', host.engine),
      dns: as('dns', { listen: done, close: done }),
      resolvDir: join(dir, 'resolv'),
      published: { read: () => [], write: () => undefined },
      ipInTask: () => Promise.resolve(undefined),
      hadNetworks: true,
      newTunnel: () => as('tunnel', tunnel),
      keyStore: keysInMemory(),
      report: (event, fields) => {
        const { of } = fields as { readonly of: string };
        if (event === 'network_trouble') problems.add(of);
        else problems.delete(of);
      },
    });
    const network = aNetworkRow({ isEncrypted: true });
    await plane.apply({ networkId: 'net', isWhole: true, put: [network, node, task], remove: [] });
    expect(await plane.connections()).toBeUndefined();
    const key = await plane.encryptionKey();
    expect(key).toBeDefined();
    expect(await plane.ranges()).toContain('10.0.1.0/24');
    expect(await plane.ranges()).not.toContain('10.0.2.0/24');

    state.isBroken = true;
    const changed = plane.apply({
      networkId: 'net',
      isWhole: false,
      put: [task, sleeper],
      remove: [],
    });
    await plane.check();
    await plane.check();
    expect(await plane.encryptionKey()).toBe(key);
    await plane.ranges();
    state.isBroken = false;
    await plane.check();
    await changed;
    await plane.check();
    expect([...problems]).toEqual([]);
    expect(await plane.connections()).toEqual(new Map());
  },
);
