// A disk that takes no writes ends neither the daemon nor what its networks do.

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { ClusterNames } from '../../../domain/orchestration/network/names.ts';
import { createNetplane } from '../../../netplane/netplane.ts';
import type { Machine } from '../../../netplane/ports.ts';
import { TableFiles } from '../../../netplane/tables/table-files.ts';
import { TableStore } from '../../../netplane/tables/tables.ts';
import { aNetworkRow } from '../domain/orchestration/network/state.ts';
import { keysInMemory } from './host.ts';

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'no-writes-'));
});
afterEach(() => rmSync(dir, { recursive: true }));

const never = (): never => {
  throw new Error('not asked for here');
};

test('the file of a container that cannot be removed is reported', async () => {
  // nothing can be removed in what is no folder
  const resolvDir = join(dir, 'resolv');
  writeFileSync(resolvDir, '');
  const reported = new Promise((resolve) => {
    const plane = createNetplane({
      nodeId: 'n1',
      tables: new TableStore(new TableFiles(join(dir, 'tables')), new ClusterNames()),
      machine: {} as Machine,
      networks: { list: never, create: never, remove: never },
      dns: { listen: never, close: never },
      resolvDir,
      published: { read: () => [], write: () => undefined },
      ipInTask: () => Promise.resolve(undefined),
      hadNetworks: false,
      newTunnel: never,
      keyStore: keysInMemory(),
      report: (event) => resolve(event),
    });
    plane.detach('t1');
  });
  expect(await reported).toBe('resolv_conf_not_removed');
});

test('a table that cannot be written or removed holds all the same', () => {
  const files = join(dir, 'tables');
  const tables = new TableStore(new TableFiles(files), new ClusterNames());
  // a folder in the place of the file
  mkdirSync(join(files, 'net.table'));
  tables.apply({ networkId: 'net', isWhole: true, put: [aNetworkRow()], remove: [] });
  expect(tables.get('net')?.network?.name).toBe('net');
  tables.drop('net');
  expect(tables.get('net')).toBeUndefined();
});
