import { expect, test } from '@jest/globals';
import { Lease, type LeaseChange } from '../../../../../actors/manager/leadership/lease.ts';
import { subjects } from '../../../../../bus/subjects.ts';
import { Registry } from '../../../../../supervisors/registry.ts';
import { runUntil } from '../../../../../simulation/drive.ts';
import { MemoryHub } from '../../../../support/memory-bus.ts';
import { VirtualClock } from '../../../../../simulation/virtual-clock.ts';
import { nodeDraft, World } from '../../../domain/interface/commands/helpers.ts';

const manager = (id: string) => ({
  op: 'put' as const,
  kind: 'node' as const,
  object: nodeDraft(id, {
    spec: { Labels: {}, Role: 'manager', Availability: 'active' },
    role: 'manager',
    manager: { addr: `${id}:1`, bus: `${id}:2`, route: `${id}:3`, reachability: 'reachable' },
  }),
});

/** The leader `a` of three managers. `b` acknowledges heartbeats, and nobody listens for `c`. */
function build() {
  const clock = new VirtualClock();
  const hub = new MemoryHub(clock);
  const { store } = new World(manager('a'), manager('b'), manager('c'));
  const changes: LeaseChange[] = [];
  const voters = new Set(['a', 'b', 'c']);
  const lease = new Lease({
    clock,
    report: () => undefined,
    nodeId: 'a',
    term: { generation: 1, epoch: 2 },
    bus: hub.connect(),
    registry: new Registry(),
    replica: { store, persistedIndex: 7 },
    managers: () => [...voters],
    ownFrom: 0,
    emit: (change) => void changes.push(change),
  });
  const off = hub
    .connect()
    .subscribe(subjects.manager('b', 'beat'), ({ reply }) =>
      reply?.({ ok: true, epoch: 2, kept: 5, room: 'low' }),
    );
  const seen = (type: LeaseChange['type']) => changes.filter((change) => change.type === type);
  return { clock, hub, voters, lease, off, seen };
}

test('the replies to heartbeats give the lease, and tell where the other managers are', async () => {
  const { clock, lease, seen } = build();
  expect(lease.isHeld()).toBe(false);
  lease.start();
  await runUntil(clock, 1_000);
  expect(lease.isHeld()).toBe(true);
  expect(seen('lease')).toEqual([{ type: 'lease', held: true }]);
  expect(seen('silent')).toEqual([{ type: 'silent', manager: 'c' }]);
  expect([lease.isAbsent('b'), lease.isAbsent('c')]).toEqual([false, true]);
  expect(lease.acknowledgedAt('c')).toBeUndefined();
  expect(seen('kept').at(-1)).toEqual({ type: 'kept', kept: { a: 7, b: 5 } });
  // c has reported nothing, so it needs the whole log
  expect(lease.neededFrom()).toBe(0);
});

test('a lease that is stopped does not hold, whatever was acknowledged', async () => {
  const { clock, lease, seen } = build();
  lease.start();
  await runUntil(clock, 1_000);
  await lease.stop();
  expect(lease.isHeld()).toBe(false);
  const before = seen('heartbeat').length;
  await runUntil(clock, 5_000);
  expect(seen('heartbeat')).toHaveLength(before);
});

test('the heartbeats that a former manager misses while it joins again do not make it absent', async () => {
  const { clock, hub, voters, lease, off } = build();
  hub
    .connect()
    .subscribe(subjects.manager('c', 'beat'), ({ reply }) =>
      reply?.({ ok: true, epoch: 2, kept: 5 }),
    );
  lease.start();
  await runUntil(clock, 1_000);
  voters.delete('b');
  off();
  await runUntil(clock, 3_000);
  voters.add('b');
  expect(lease.isAbsent('b')).toBe(false);
  await runUntil(clock, 5_000);
  expect(lease.isAbsent('b')).toBe(true);
});
