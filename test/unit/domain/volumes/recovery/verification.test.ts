import { expect, test } from '@jest/globals';
import { nextRun } from '../../../../../actors/manager/leader/next-run.ts';
import { storageRequestFrom } from '../../../../../bus/storage-bodies.ts';
import type { Service } from '../../../../../domain/model/objects.ts';
import type { Labels } from '../../../../../domain/model/spec.ts';
import {
  followVerification,
  hasFreeSpace,
  mayBeginVerification,
  nextVerification,
} from '../../../../../domain/volumes/recovery/verification.ts';
import {
  snapshotsToVerify,
  verificationBegun,
  volumesToVerify,
} from '../../../../../domain/volumes/recovery/verify-job.ts';
import { verifyPlanOf } from '../../../../../domain/volumes/recovery/verify-plan.ts';
import { problems } from '../../../../../domain/monitoring/problems/problems.ts';
import { backupTermsOf } from '../../../../../domain/orchestration/volume-placement/backup-terms.ts';
import { putHome } from '../../../../../domain/orchestration/volume-placement/copies.ts';
import {
  expiredSnapshots,
  latestTogether,
  runIdOf,
} from '../../../../../domain/volumes/backups/snapshots.ts';
import { RecoveryWorld, volume } from './world.ts';

function database(labels: Labels = { 'natswarm.backup.check': 'query' }): RecoveryWorld {
  const world = new RecoveryWorld();
  const mounts = [
    volume('data', labels),
    volume('wal'),
    volume('cache', { 'natswarm.backup': 'none' }),
    { Type: 'bind', Source: '/srv/out', Target: '/out' } as const,
  ];
  world.serve('db', mounts, 'n1', {}, { Labels: { 'natswarm.privileged': 'true' }, Env: ['A=b'] });
  world.enable();
  return world;
}

function begin(world: RecoveryWorld): Service {
  world.run('home.verify', { id: 'data' });
  const volumes = volumesToVerify(world.store, world.home('data'), world.labels());
  const lists = volumes.map((name) => [
    { id: 'ab', method: 'pause', history: `${name}id`, run: 'r' },
  ]);
  const chosen = { nodeId: 'n2', snapshots: snapshotsToVerify(world.store, volumes, lists) };
  world.apply(
    verificationBegun(world.store, world.home('data'), world.labels(), chosen, world.ctx),
  );
  return world.named('data-verify');
}

const follow = (world: RecoveryWorld): void =>
  world.apply(followVerification(world.store, world.home('data'), world.ctx.now));

const backedUp = (world: RecoveryWorld): void =>
  world.apply([putHome({ ...world.home('data'), lastBackupAt: world.ctx.now })]);

test('a check gets copies from one freeze, and no live volume, host path or privilege', () => {
  const { TaskTemplate } = begin(database()).spec;
  const { Mounts = [], Labels: labels = {}, Env } = TaskTemplate.ContainerSpec;
  expect(Mounts.map(({ Source, Target }) => [Source?.replace(/-.*/, ''), Target])).toEqual([
    ['data.natswarm', '/data'],
    ['wal.natswarm', '/wal'],
    [undefined, '/cache'],
  ]);
  expect([Object.keys(labels), Env, TaskTemplate.Networks]).toEqual([
    ['natswarm.verification'],
    ['A=b'],
    undefined,
  ]);
});

test('a test without the check command does not clear a failed check of the same snapshot', () => {
  const world = database();
  world.task(begin(world), 'failed', {}, 'no rows');
  follow(world);
  world.run('service.remove', { id: world.named('db').id });
  world.task(begin(world), 'complete');
  follow(world);
  expect(world.home('data').verification).toEqual({
    last: expect.objectContaining({ level: 'check', error: 'no rows' }),
  });
});

test('without a check, only the volume itself is restored, and no image is needed', () => {
  const { TaskTemplate } = begin(database({})).spec;
  expect(verifyPlanOf(TaskTemplate)).toEqual({
    copies: [expect.objectContaining({ volume: 'data' })],
  });
  expect(TaskTemplate.ContainerSpec.Image).toBe('natswarm.invalid/backup');
});

test('a pass is recorded with its level, and retention keeps that snapshot', () => {
  const world = database();
  world.task(begin(world), 'complete');
  follow(world);
  expect(world.store.serviceByName('data-verify')).toBeUndefined();
  expect(world.home('data').verification).toMatchObject({
    passed: 'ab',
    last: { level: 'check', hostname: 'h2' },
  });
  const task = world.task(world.named('data-backup'), 'pending');
  const { verified } = backupTermsOf(world.store, world.home('data'), task, 'n1');
  const stored = ['ab', 'cd', 'ef'].map((id, at) => ({ id, at, tags: [`run=${id}`, 'complete'] }));
  expect(expiredSnapshots(stored, 'ef', ['last=1'], verified)).toEqual(['cd']);
});

test('a failure is an alert without the container’s output, and is repeated after the next backup', () => {
  const world = database();
  backedUp(world);
  world.later(1);
  world.task(begin(world), 'rejected', {}, 'exit code 1. Its output: private rows');
  follow(world);
  const alerts = problems({ view: world.store }, world.ctx.now).filter(({ what }) =>
    what.includes('its test'),
  );
  expect(alerts).toMatchObject([
    { kind: 'backup-failed', why: expect.stringMatching(/^Cause: exit code 1\. Test it/) },
  ]);
  expect(nextVerification(world.store, world.labels(), nextRun)?.at).toBeGreaterThan(world.ctx.now);
  world.later(1);
  backedUp(world);
  expect(nextVerification(world.store, world.labels(), nextRun)?.at).toBe(world.ctx.now);
});

test('the loss of its node is no failure: it begins again', () => {
  const world = database();
  world.task(begin(world), 'preparing', { nodeId: 'n2' });
  world.apply([
    {
      op: 'patch',
      kind: 'node',
      id: 'n2',
      fields: { status: { state: 'down', message: '', addr: '' } },
    },
  ]);
  follow(world);
  expect(world.home('data').verification).toEqual({ request: { id: expect.any(String) } });
});

test('it waits for a backup that may remove snapshots, and later ones remove none', () => {
  const world = database();
  const task = world.task(world.named('data-backup'), 'running');
  world.run('home.verify', { id: 'data' });
  expect(mayBeginVerification(world.store, world.home('data'))).toBe(false);
  const backup = backupTermsOf(world.store, world.home('wal'), task, 'n1');
  world.apply([{ op: 'patch', kind: 'task', id: task.id, fields: { backup } }]);
  expect(mayBeginVerification(world.store, world.home('data'))).toBe(true);
});

test('scheduled ones are weekly, and run one at a time', () => {
  const world = database();
  expect(nextVerification(world.store, world.labels(), nextRun)).toBeUndefined();
  backedUp(world);
  const { at = 0 } = nextVerification(world.store, world.labels(), nextRun) ?? {};
  expect(new Date(at).toUTCString()).toMatch(/^Sun.* 05:00:00/);
  world.run('home.verify', { id: 'wal' });
  expect(nextVerification(world.store, world.labels(), nextRun)).toBeUndefined();
});

test('a copy must not fill the disk', () => {
  expect([8e9, 8.6e9].map((bytes) => hasFreeSpace({ free: 10e9, size: 100e9 }, bytes))).toEqual([
    true,
    false,
  ]);
});

test.each<[string[], string[]]>([
  [
    ['ab', 'ab'],
    ['b', 'b'],
  ],
  [
    ['abc', 'ab'],
    ['b', 'b'],
  ],
  [
    ['ab', ''],
    ['b', ''],
  ],
  // the runs in upper case had other volumes
  [
    ['ab', 'aC'],
    ['b', 'C'],
  ],
  [
    ['aBC', 'aB', 'a'],
    ['B', 'B', 'a'],
  ],
])('of the runs %j, %j are restored together', (runs, chosen) => {
  const lists = runs.map((one) =>
    one.split('').map((name) => ({ name, run: runIdOf(name < 'a' ? ['x'] : ['x', 'y'], name) })),
  );
  expect(latestTogether(lists).map((one) => one?.name ?? '')).toEqual(chosen);
});

test.each([
  [{ repository: '../db' }],
  [{ repository: '_state-a' }],
  [{ image: { reference: 'a b', key: 'a'.repeat(64) } }],
  [{ image: { reference: 'a', key: 'a,complete' } }],
])('a node refuses a job on images with %j', (fields) => {
  const job = {
    do: 'save-image',
    repository: '_images-a',
    settings: '',
    image: { reference: 'a', key: 'a'.repeat(64) },
  };
  const ask = { ask: 'run', term: { generation: 1, epoch: 1 }, volume: 'v', key: 'k' };
  expect(storageRequestFrom({ ...ask, job })).toBeDefined();
  expect(storageRequestFrom({ ...ask, job: { ...job, ...fields } })).toBeUndefined();
});
