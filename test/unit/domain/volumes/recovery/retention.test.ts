import { expect, test } from '@jest/globals';
import { jobStateOf } from '../../../../../domain/orchestration/scheduler/job-state.ts';
import { hasFailedForGood } from '../../../../../domain/spec/labels/backup.ts';
import { backupTermsOf } from '../../../../../domain/orchestration/volume-placement/backup-terms.ts';
import { mayRemoveSnapshots } from '../../../../../domain/volumes/backups/backup.ts';
import { RecoveryWorld, volume } from './world.ts';

function covered(): RecoveryWorld {
  const world = new RecoveryWorld();
  world.serve('db', [volume('data')]);
  world.enable();
  return world;
}

test.each(['data', 'other'])(
  'a restore to %s and the retention of its source exclude each other',
  (id) => {
    const world = covered();
    const task = world.task(world.named('data-backup'), 'running', { nodeId: 'n1' });
    const terms = () => backupTermsOf(world.store, world.home('data'), task, 'n1');
    expect(terms().skipsRetention).toBeUndefined();
    world.run('home.restore', { id, source: 'data', node: 'n1', overwrite: true });
    expect([mayRemoveSnapshots(world.store, 'data'), terms().skipsRetention]).toEqual([true, true]);
    world.apply([{ op: 'patch', kind: 'task', id: task.id, fields: { backup: terms() } }]);
    expect(mayRemoveSnapshots(world.store, 'data')).toBe(false);
  },
);

test('a node can call off the retries of a backup, but not the restarts of a service', () => {
  const world = covered();
  const status = { state: 'failed', at: 0, message: '', isFinal: true } as const;
  const job = world.named('data-backup');
  world.task(job, 'failed', { status });
  expect(jobStateOf(world.store, job).state).toBe('failed');
  expect(hasFailedForGood(world.task(world.named('db'), 'failed', { status }))).toBe(false);
});
