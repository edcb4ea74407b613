import { expect, test } from '@jest/globals';
import { Manager } from '../../../../actors/manager/manager.ts';
import type { ManagerEvent } from '../../../../actors/manager/ports.ts';
import type { Journal } from '../../../../bus/ports.ts';
import { clusterSpecForInit } from '../../../../domain/spec/cluster.ts';
import { type Change, patchOf } from '../../../../domain/store/changes.ts';
import { simulatedCluster } from '../../../../simulation/first-objects.ts';
import { Registry } from '../../../../supervisors/registry.ts';
import { runUntil } from '../../../../simulation/drive.ts';
import { noFaults, SimLog } from '../../../../simulation/log.ts';
import { MemoryHub } from '../../../support/memory-bus.ts';
import { VirtualClock } from '../../../../simulation/virtual-clock.ts';

const reject = (): Promise<never> => Promise.reject(new Error('EIO'));

/** The only manager of its cluster, by default on a disk that takes nothing. */
async function buildLone(write: () => Promise<void> = reject) {
  const clock = new VirtualClock();
  const reports: string[] = [];
  const events: ManagerEvent[] = [];
  const journal: Journal = {
    load: () => Promise.resolve({ records: [] }),
    append: () => undefined,
    flush: write,
    checkpoint: write,
    close: write,
  };
  const manager = await Manager.open({
    nodeId: 'a',
    generation: 1,
    form: 'alone',
    bus: new MemoryHub(clock).connect(),
    stateLog: new SimLog(clock, () => 0.5, { ...noFaults, delayMs: [2, 2] }).client(),
    journal,
    clock,
    wallNow: () => 1_000 + clock.now(),
    random: () => 0.5,
    newId: () => 'id',
    newJoinToken: () => '',
    newUnlockKey: () => '',
    registry: new Registry(),
    report: (event) => void reports.push(event),
    emit: (event) => void events.push(event),
  });
  manager.start();
  await runUntil(clock, 1_000);
  return { manager, clock, reports, events };
}

test('the end of a manager whose disk fails', async () => {
  const { manager, clock, reports } = await buildLone();
  expect(manager.isLeading()).toBe(true);
  const stopped = manager.stop();
  await runUntil(clock, 10_000);
  expect(await stopped).toBeUndefined();
  expect(manager.isLeading()).toBe(false);
  expect(reports).toContain('journal_failed');
  await expect(manager.command('service.create', {})).rejects.toMatchObject({
    reason: 'no-leader',
  });
});

test('one that is given up writes nothing more, and says so once', async () => {
  const { manager, clock, events } = await buildLone();
  manager.retreat();
  manager.retreat();
  const refused = expect(
    manager.propose(() => ({ changes: [], result: 'done' })),
  ).rejects.toMatchObject({ reason: 'no-leader' });
  await runUntil(clock, 10_000);
  await refused;
  expect(events.filter(({ type }) => type === 'stranded')).toHaveLength(1);
});

test('a fail-fast read waits for a leader only during the first 5 s without one', async () => {
  const { manager, clock } = await buildLone();
  const waitedMs = async (failFast: boolean): Promise<unknown> => {
    const startedAt = clock.now();
    const refused = manager.read({ failFast }).catch(() => clock.now() - startedAt);
    await runUntil(clock, startedAt + 6_000);
    return refused;
  };
  await runUntil(clock, 20_000);
  expect(await manager.read({ failFast: true })).toBe(manager.view());
  // Without the retreat, an only manager would lead again at once.
  const handedOver = manager.handOver(undefined).then(() => manager.retreat());
  await runUntil(clock, 22_000);
  await handedOver;
  expect([await waitedMs(true), await waitedMs(true), await waitedMs(false)]).toEqual([
    5_000, 0, 5_000,
  ]);
});

test('the renewal of a lease does not wait for the record in flight, unless that ends the lease', async () => {
  const { manager, clock } = await buildLone(() => Promise.resolve());
  const write = (...changes: Change[]) => manager.propose(() => ({ changes, result: undefined }));
  const body = { client: 'c', purpose: 'actor', name: 'a', holder: 'h', leaseMs: 3_000 };
  const cluster = simulatedCluster(clusterSpecForInit({}));
  const client = { id: 'c', spec: { Name: 'c', Allow: [], Labels: {} } };
  void write({ op: 'put', kind: 'cluster', object: cluster }, {
    op: 'put',
    kind: 'client',
    object: client,
  } as Change);
  await runUntil(clock, 1_100);
  void manager.command('lease.hold', body);
  await runUntil(clock, 1_200);
  const renewalMs = async (): Promise<number> => {
    await runUntil(clock, clock.now());
    const since = clock.now();
    const renewed = manager.command('lease.hold', body).then(() => clock.now() - since);
    await runUntil(clock, since + 100);
    return renewed;
  };
  void write(patchOf('client', 'c', { barredUntil: 0 }));
  expect(await renewalMs()).toBe(0);
  void manager.command('lease.release', body);
  expect(await renewalMs()).toBeGreaterThan(0);
});
