// Logs of real runs, recorded by released versions (test/fixtures/state), go through today's store and planners.

import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from '@jest/globals';
import { Replica } from '../../actors/manager/replica/replica.ts';
import { FileJournal } from '../../bus/journal/journal.ts';
import type { Journal, LogRecord } from '../../bus/ports.ts';
import { Allocator } from '../../domain/orchestration/allocator/allocator.ts';
import { levelOfUnversioned, levelOf } from '../../domain/store/format/levels.ts';
import { planNode } from '../../domain/orchestration/planners/plan-node.ts';
import { planService } from '../../domain/orchestration/planners/plan-service.ts';
import { Scheduler } from '../../domain/orchestration/scheduler/schedule.ts';
import type { Change } from '../../domain/store/changes.ts';
import { tasksWithEvidence } from '../../domain/store/evidence.ts';
import type { Store } from '../../domain/store/store.ts';
import { projectRoot } from '../support/project-files.ts';
import { recordedReleases, releases } from '../support/releases.ts';

/** Digests of the state at the end of each log. They change only with what records mean, which must not happen. */
const digests: Readonly<Record<string, string>> = {
  '30a6623': '4e2643d5c7e9593b',
  '8ddd89b': 'acb18b887d41b861',
  '1506cad': '499b3e45e92a2a87',
  dd4c27b6: '01ddb5a846c137f7',
  '60a07b41': '0db1c48e5adbdaee',
  '4b02f0cd': '0707897daa3c7655',
  '6a5cef79': '226e1ea040c3950d',
  '9b3a56a3': '4cc9a752d673558f',
  '2ba1786b': '0f636001fe8858a6',
  '4c47de7e': 'c55a2e98ec0e6bd4',
  '5ab45661': 'd8d5dbcee8e972b2',
  a0ca1ec2: 'b41298cba6d7e9d6',
};

const dir = mkdtempSync(join(tmpdir(), 'natswarm-replay-'));
afterAll(() => rmSync(dir, { recursive: true, force: true }));

interface Recorded {
  /** At the checkpoint. */
  readonly replica: Replica;
  readonly records: readonly LogRecord[];
}

async function recordedBy(version: string): Promise<Recorded> {
  const own = mkdtempSync(join(dir, 'state-'));
  const archive = join(projectRoot, 'test/fixtures/state', version, 'state.tar.gz');
  execFileSync('tar', ['-xzf', archive, '-C', own]);
  const read = (name: string): unknown =>
    JSON.parse(readFileSync(join(own, 'state', name), 'utf8'));
  const { dataKey } = read('keys.json') as { readonly dataKey: string };
  const { generation } = read('epoch.json') as { readonly generation: number };
  const files = new FileJournal({
    dir: join(own, 'state/journal', String(generation)),
    key: Buffer.from(dataKey, 'hex'),
    generation,
  });
  const { checkpoint, records } = await files.load();
  const nothing = (): Promise<void> => Promise.resolve();
  const journal: Journal = {
    load: () => Promise.resolve({ ...(checkpoint && { checkpoint }), records: [] }),
    append: () => undefined,
    flush: nothing,
    checkpoint: nothing,
    close: nothing,
  };
  return { replica: await Replica.open(journal), records };
}

/** The kinds of the first recorded digest. Others count only if they have objects, so that a new kind changes no digest. */
const firstKinds = new Set(
  'actor client cluster config network node request secret service task'.split(' '),
);

/** Object's keys in order, so that equal states have equal texts. */
const digestOf = (store: Store): string => {
  const objects = Object.fromEntries(
    Object.entries(store.dump()).filter(([kind, all]) => firstKinds.has(kind) || all.length > 0),
  );
  const ordered = (_: string, value: unknown): unknown =>
    typeof value === 'object' && value !== null && !Array.isArray(value)
      ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
      : value;
  return createHash('sha256').update(JSON.stringify(objects, ordered)).digest('hex').slice(0, 16);
};

/** What today's plans would change. */
function planned(store: Store, now: number): readonly Change[] {
  let ids = 0;
  const ctx = { now, newId: () => `new-${++ids}` };
  return [
    ...[...store.list('service')].flatMap(({ id }) => planService(store, id, ctx).changes),
    ...[...store.list('node')].flatMap(({ id }) => planNode(store, id, ctx).changes),
  ];
}

test('every release has a digest', () => {
  expect(Object.keys(digests)).toEqual(expect.arrayContaining([...releases]));
});

test.each(Object.entries(digests))('the log of %s', async (version, digest) => {
  const { replica, records } = await recordedBy(version);
  const { store } = replica;
  const scheduler = new Scheduler(store);
  const allocator = new Allocator(store);
  replica.watch((applied) => {
    scheduler.observe(applied);
    allocator.observe(applied);
  });
  expect(records.length).toBeGreaterThan(50);
  for (const record of records) {
    replica.accept(record);
    // what plans would do at this moment is sound, and any leader can draft it
    const changes = [
      ...planned(store, replica.at),
      ...scheduler.pass(store, { now: replica.at }).changes,
    ];
    store.clone().extend({ index: store.index + 1, at: replica.at, changes });
  }
  expect(digestOf(store)).toBe(digest);
  const release = recordedReleases.find(({ commit }) => commit === version);
  expect(levelOf(store.cluster())).toBe(release?.level ?? levelOfUnversioned);
  // the swarm had settled, and an upgrade leaves it alone
  expect(planned(store, replica.at)).toEqual([]);
  expect(scheduler.pass(store, { now: replica.at }).changes).toEqual([]);
});

test('the failed task that 0.7.0 has kept is listed with its service', async () => {
  const { replica, records } = await recordedBy('a0ca1ec2');
  for (const record of records) replica.accept(record);
  const { store } = replica;
  const [kept] = tasksWithEvidence(store, store.serviceByName('looping')?.id ?? '');
  expect(kept).toMatchObject({ isEvidence: true, status: { state: 'failed' } });
});
