// Programs read these texts in `Reasons`, and people in `docker service ps` and the log: they stay as they are.

import { expect, test } from '@jest/globals';
import {
  isSameReason,
  type Reason,
  ReasonCounts,
  reasonText,
} from '../../../../domain/model/reason.ts';

const at = Date.UTC(2026, 0, 1);

test.each<[Reason, string]>([
  [{ kind: 'tasks-not-created' }, 'waiting for tasks to be created'],
  [{ kind: 'no-suitable-node', error: 'no', count: 2 }, 'waiting for a node: no (2)'],
  [{ kind: 'no-address', error: 'no' }, 'waiting for an address: no'],
  [{ kind: 'restart-delay', count: 3 }, 'waiting for the restart delay (3)'],
  [
    { kind: 'update-window-closed', opensAt: at, count: 3 },
    'waiting for the update window, which opens at 2026-01-01T00:00:00.000Z (3)',
  ],
  [
    { kind: 'node-blocked', until: Number.NaN },
    'blocked until an unknown time: rate limit exceeded',
  ],
  [
    { kind: 'name-taken', name: 'addr', value: '10.0.0.1', holder: undefined },
    'the address "10.0.0.1" is already used by node (unknown), so constraints on it do not match this node: change it, or remove the other node if it no longer exists',
  ],
  [
    { kind: 'object-unreadable', object: 'task a', error: 'no list' },
    'task a cannot be read: no list',
  ],
  [
    { kind: 'address-taken', network: 'a', address: '10.0.0.2' },
    'the address 10.0.0.2 is in use on network a',
  ],
  [{ kind: 'network-missing', network: 'x' }, 'the network x no longer exists'],
  [
    { kind: 'port-taken', port: 'tcp/80', service: 'web' },
    'port tcp/80 is published by service web',
  ],
  [
    { kind: 'ports-taken', protocol: 'tcp', first: 30_000, last: 32_767 },
    'all tcp ports from 30000 to 32767 are published already',
  ],
  [{ kind: 'nodes-renewing', count: 2 }, 'nodes without a certificate from the new root CA (2)'],
  [
    { kind: 'managers-outdated', level: 3, nodes: ['a', 'b'] },
    'the feature level stays 3: upgrade the manager a, b',
  ],
  [{ kind: 'log-server-stopping', node: 'a' }, 'the server of node a has not stopped yet'],
  [
    { kind: 'log-servers-short', up: 2, of: 4, node: 'c' },
    'only 2 of 4 state log servers would remain without c',
  ],
  [
    {
      kind: 'scaled-by-load',
      scaling: { at, from: 2, to: 5, measure: 'cpu', used: 1.68, share: 0.7 },
    },
    'scaled from 2 to 5 at 2026-01-01T00:00:00.000Z: its tasks used 168% of the reserved cpu, the target is 70%',
  ],
  [{ kind: 'log-unsettled', detail: 'b is behind' }, 'b is behind'],
])('%j', (reason, text) => {
  expect(reasonText(reason)).toBe(text);
});

test('equal reasons are counted together, and others apart', () => {
  const counts = new ReasonCounts();
  counts.add({ kind: 'update-paused' });
  counts.add({ kind: 'slot-unreadable', node: 'a' });
  counts.add({ kind: 'update-paused' }, 2);
  counts.add({ kind: 'slot-unreadable', node: 'b' });
  expect(counts.list()).toEqual([
    { kind: 'update-paused', count: 3 },
    { kind: 'slot-unreadable', node: 'a', count: 1 },
    { kind: 'slot-unreadable', node: 'b', count: 1 },
  ]);
});

test('the number concerned does not make another reason', () => {
  expect(isSameReason({ kind: 'update-paused' }, { kind: 'update-paused', count: 2 })).toBe(true);
  expect(isSameReason({ kind: 'no-address', error: 'a' }, { kind: 'no-address', error: 'b' })).toBe(
    false,
  );
});
