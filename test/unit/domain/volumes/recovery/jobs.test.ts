import { describe, expect, test } from '@jest/globals';
import { nextRun } from '../../../../../actors/manager/leader/next-run.ts';
import { type Recovery, recoveryOf } from '../../../../../domain/model/recovery.ts';
import { specDifference } from '../../../../../domain/orchestration/planners/dirty.ts';
import {
  parseRecoveryFile,
  recoveryFileText,
} from '../../../../../domain/volumes/recovery/file.ts';
import { planStateRun, stateRunEnded } from '../../../../../domain/volumes/recovery/state-runs.ts';
import { isBad } from '../../../../../domain/monitoring/problems/recovery-status.ts';
import { backupPlanOf, volumesSavedBy } from '../../../../../domain/spec/labels/backup.ts';
import { problems } from '../../../../../domain/monitoring/problems/problems.ts';
import { backupTermsOf } from '../../../../../domain/orchestration/volume-placement/backup-terms.ts';
import { backupEnded } from '../../../../../domain/volumes/backups/backup.ts';
import { putHome } from '../../../../../domain/orchestration/volume-placement/copies.ts';
import { RecoveryWorld, restic, volume } from './world.ts';

const nightly = '0 3 * * *';

describe('managed jobs', () => {
  test('volumes that the same tasks write to share a job, and readers tie nothing together', () => {
    const world = new RecoveryWorld();
    world.serve('db', [volume('data'), volume('wal')]);
    world.serve('archiver', [volume('wal'), volume('archive')]);
    world.serve('web', [volume('uploads'), volume('data', undefined, { ReadOnly: true })]);
    world.enable();
    expect(world.jobs()).toEqual([`pause archive,data,wal ${nightly}`, `pause uploads ${nightly}`]);
  });

  test('a later volume gets a job that waits for its schedule', () => {
    const world = new RecoveryWorld();
    world.serve('db', [volume('data')]);
    world.enable({ schedule: '@hourly' });
    world.serve('late', [volume('late')]);
    world.plan();
    expect(['data-backup', 'late-backup'].map((name) => world.named(name).runVersion)).toEqual([
      1, 0,
    ]);
    expect(world.status().Backups.at(-1)).toMatchObject({
      Name: 'late',
      Status: 'pending',
      Running: false,
    });
  });

  test('labels set the method, schedule and retention, or exclude a volume', () => {
    const world = new RecoveryWorld();
    world.serve('db', [
      volume('a', { 'natswarm.backup.keep': 'daily=30', 'natswarm.backup.max-downtime': '2m' }),
      volume('b'),
      volume('c', { 'natswarm.backup.schedule': '@hourly' }),
      volume('d', { 'natswarm.backup': 'dump-tar', 'natswarm.backup.command': 'tar c .' }),
      volume('e', { 'natswarm.backup': 'none' }),
    ]);
    world.enable({ keep: 'last=5' });
    expect(world.jobs()).toEqual([
      `dump-tar d ${nightly}`,
      `pause a,b ${nightly}`,
      'pause c @hourly',
    ]);
    expect(backupPlanOf(world.named('a-backup').spec.TaskTemplate)).toMatchObject({
      maxDowntimeMs: 120_000,
      volumes: [{ keep: ['daily=30'] }, { keep: ['last=5'] }],
    });
    expect(backupPlanOf(world.named('d-backup').spec.TaskTemplate)).toMatchObject({
      service: 'db',
      command: ['sh', '-c', 'tar c .'],
    });
  });

  test('the removal of a stack changes neither an exclusion nor a retention', () => {
    const world = new RecoveryWorld();
    const id = world.serve('db', [
      volume('a', { 'natswarm.backup.keep': 'yearly=9' }),
      volume('e', { 'natswarm.backup': 'none' }),
    ]);
    world.enable();
    world.run('service.remove', { id });
    world.plan();
    expect(world.jobs()).toEqual([`pause a ${nightly}`]);
    expect(backupPlanOf(world.named('a-backup').spec.TaskTemplate)?.volumes[0]?.keep).toEqual([
      'yearly=9',
    ]);
  });

  test('a missing volume does not keep its neighbour from a backup', () => {
    const world = new RecoveryWorld();
    world.serve('db', [volume('a'), volume('b')]);
    world.enable();
    const b = world.home('b');
    world.apply([
      putHome({ ...b, copies: b.copies.map((copy) => ({ ...copy, state: 'missing' })) }),
    ]);
    world.plan();
    expect(world.jobs()).toEqual([`pause a ${nightly}`, `pause b ${nightly}`]);
    expect(world.status().Backups.at(-1)).toMatchObject({ Name: 'b', Status: 'failed' });
    world.run('service.remove', { id: world.named('db').id });
    world.plan();
    expect(world.jobs()).toEqual([`pause a ${nightly}`]);
  });

  test('a scheduled job of the user stays as it is, and enable stops no service for it', () => {
    const world = new RecoveryWorld();
    world.serve('db', [volume('a'), volume('b')]);
    world.run('home.backup', { id: 'a', secret: 'restic', method: 'stop', schedule: '@weekly' });
    const own = world.named('a-backup');
    world.enable();
    expect([world.named('a-backup'), world.jobs()]).toEqual([own, [`pause b ${nightly}`]]);
    world.later(1);
    world.run('recovery.backup', {});
    world.plan();
    expect(world.named('a-backup').executedAt).toBe(world.ctx.now);
    world.run('recovery.disable', {});
    world.plan();
    expect([...world.store.list('service')].map(({ spec }) => spec.Name)).toEqual([
      'db',
      'a-backup',
    ]);
  });

  test('a job without a schedule does not count as coverage', () => {
    const world = new RecoveryWorld();
    world.serve('db', [volume('a')]);
    world.run('home.backup', { id: 'a', secret: 'restic', method: 'stop' });
    world.enable();
    expect(world.jobs()).toEqual([`pause a ${nightly}`]);
  });

  test('a job made by hand pauses by default, with the other volumes of the service', () => {
    const world = new RecoveryWorld();
    world.serve('db', [volume('a'), volume('b')]);
    world.run('home.backup', { id: 'b', secret: 'restic' });
    expect(volumesSavedBy(world.named('b-backup').spec.TaskTemplate)).toEqual(['b', 'a']);
    expect(() => world.run('home.backup', { id: 'a', method: 'stop' })).toThrow('also backs up b');
  });

  test.each([{}, { method: 'pause' }, { method: 'live' }, { method: 'stop', newHistory: true }])(
    'a backup with %j is refused while its node is down',
    (settings) => {
      const world = new RecoveryWorld();
      world.serve('db', [volume('a')], 'n2');
      world.setDown('n2');
      const backup = { id: 'a', secret: 'restic', ...settings };
      expect(() => world.run('home.backup', backup)).toThrow('node h2 is not ready');
    },
  );

  test('no job shortens the retention that a label or another job has set', () => {
    const world = new RecoveryWorld();
    world.serve('db', [
      volume('a'),
      volume('b', { 'natswarm.backup.keep': 'last=50' }),
      volume('e', { 'natswarm.backup': 'none' }),
    ]);
    world.enable({ keep: 'last=2' });
    const jobOf = (id: string, body: object = {}) =>
      world.service((world.run('home.backup', { id, ...body }) as { id: string }).id);
    expect(volumesSavedBy(jobOf('e').spec.TaskTemplate)).toEqual(['e']);
    const own = jobOf('a', { keep: 'last=20' });
    expect(backupPlanOf(own.spec.TaskTemplate)?.volumes).toEqual([
      { name: 'a', keep: ['last=20'] },
      { name: 'b', keep: ['last=50'] },
    ]);
    const alsoKept = [world.named('a-backup'), own].map(
      (job) => backupTermsOf(world.store, world.home('a'), world.task(job, 'new'), 'n1').alsoKeep,
    );
    expect(alsoKept).toEqual([['last=20'], ['last=2']]);
  });

  test('clients cannot mark a service as managed, or as a verification', () => {
    const world = new RecoveryWorld();
    expect(() =>
      world.serve('x', [], 'n1', { Labels: { 'natswarm.recovery': 'managed' } }),
    ).toThrow('unknown label');
    expect(() =>
      world.serve('x', [], 'n1', {}, { Labels: { 'natswarm.verification': '{}' } }),
    ).toThrow('unknown label');
  });
});

describe('volume labels', () => {
  test.each([
    [{ 'natswarm.backup': 'true' }, 'one of pause'],
    [{ 'natswarm.backup': 'dump' }, 'need each other'],
    [{ 'natswarm.backup.schedule': 'nightly' }, '5 or 6 fields'],
    [{ 'natswarm.backup.schedule': 'never' }, 'no future'],
    [{ 'natswarm.backup.keep': 'last=0' }, 'a list such as'],
    [{ 'natswarm.backup.check.timeout': '0' }, 'from 1s'],
    [{ 'natswarm.backup.verify.constraint': 'ssd' }, 'operator'],
    [{ 'natswarm.backup.shedule': '@daily' }, 'natswarm.backup.schedule'],
  ])(
    '%j is accepted as before, falls back to the defaults, and is refused once recovery is on',
    (labels, text) => {
      const world = new RecoveryWorld();
      const id = world.serve('old', [volume('a', labels)]);
      world.enable();
      expect(world.jobs()).toEqual([`pause a ${nightly}`]);
      expect(world.status().Warnings.join()).toContain(text);
      world.update(id, world.service(id).spec);
      expect(() => world.serve('new', [volume('b', labels)])).toThrow(text);
    },
  );

  test('changing them replaces no task, unlike other labels', () => {
    const world = new RecoveryWorld();
    const { spec } = world.service(world.serve('db', [volume('a')]));
    const differs = (labels: Record<string, string>): boolean =>
      specDifference(world.service(world.serve(world.ctx.newId(), [volume('a', labels)])), {
        serviceLabels: {},
        spec: spec.TaskTemplate,
      }).rest;
    expect([differs({ 'natswarm.backup': 'none' }), differs({ team: 'a' })]).toEqual([false, true]);
  });
});

describe('status', () => {
  test('it lists what is not covered', () => {
    const world = new RecoveryWorld();
    const nfs = { VolumeOptions: { DriverConfig: { Options: { type: 'nfs' } } } };
    const bind = (Source: string) => ({ Type: 'bind', Source, Target: Source }) as const;
    world.serve('web', [
      bind('/srv/files'),
      bind('/var/run/docker.sock'),
      volume('share', undefined, nfs),
      volume('e', { 'natswarm.backup': 'none' }),
    ]);
    const Mounts = [volume('logs')];
    world.create({
      Name: 'agent',
      Mode: { Global: {} },
      TaskTemplate: { ContainerSpec: { Image: 'x', Mounts } },
    });
    world.enable();
    expect(world.status().NotCovered.map(({ Name, Reason }) => `${Name}: ${Reason}`)).toEqual([
      'e: it is excluded by its label',
      '/srv/files (web): writable bind mount',
      'share (web): on network storage or a plugin (nfs)',
      'logs (agent): volume of a global service',
    ]);
  });

  test('a dump remains a gap after the removal of its service', () => {
    const world = new RecoveryWorld();
    const labels = { 'natswarm.backup': 'dump', 'natswarm.backup.command': 'dump' };
    const id = world.serve('db', [volume('a', labels)]);
    world.enable();
    const task = world.task(world.named('a-backup'), 'complete');
    world.apply([putHome(backupEnded(world.store, world.home('a'), task))]);
    world.run('service.remove', { id });
    world.plan();
    expect(world.status().NotCovered).toEqual([
      { Name: 'a', Reason: expect.stringContaining('dump'), Excluded: true },
    ]);
  });

  test('a failed attempt, a job that cannot start and a late state are bad', () => {
    const world = new RecoveryWorld();
    world.serve('one', [volume('a')]);
    world.serve('two', [volume('b')]);
    world.enable();
    expect(world.status().Backups.filter(isBad)).toEqual([]);
    world.task(world.named('a-backup'), 'failed', { desired: 'shutdown' }, 'no space');
    world.task(world.named('b-backup'), 'pending', { nodeId: '' }, 'its node is down');
    world.later(2 * 3_600_000);
    expect(world.status().Backups.map(({ Status }) => Status)).toEqual([
      'overdue',
      'overdue',
      'failed',
      'overdue',
    ]);
    const alerts = problems({ view: world.store }, world.ctx.now).filter(
      ({ kind }) => kind === 'backup-failed',
    );
    expect(alerts).toHaveLength(3);
  });

  test('only new storage settings outdate the file, and the secret cannot be removed or spoiled', () => {
    const world = new RecoveryWorld();
    world.enable();
    world.run('recovery.export', {});
    const renew = (text: string) =>
      world.run('secret.renew', { spec: { Name: 'restic', Data: btoa(text) } });
    expect(renew(`# rotated\n${restic}RESTIC_PASSWORD=q`)).not.toHaveProperty('warnings');
    expect(world.status().Warnings).toEqual([]);
    const { id, warnings } = renew(`${restic}RESTIC_PASSWORD=q\nAWS_ACCESS_KEY_ID=b`) as {
      id: string;
      warnings: string[];
    };
    expect([warnings, world.status().Warnings]).toEqual([
      [expect.stringContaining('outdated')],
      warnings,
    ]);
    expect(() => renew('RESTIC_PASSWORD=p')).toThrow('RESTIC_REPOSITORY');
    expect(() => world.run('secret.remove', { id })).toThrow('in use by recovery');
  });
});

describe('runs of the state', () => {
  function ended(world: RecoveryWorld, began: Recovery, error?: string): number {
    const { now } = world.ctx;
    const [secret] = world.store.where('secret', 'name', 'restic');
    const run = {
      began,
      at: now,
      secretId: secret?.id,
      repository: 'r',
      state: { error },
      images: { saved: [] },
    };
    world.apply(stateRunEnded(world.store, run, now, nextRun));
    return (recoveryOf(world.store)?.nextRunAt ?? 0) - now;
  }
  const current = (world: RecoveryWorld): Recovery => recoveryOf(world.store) as Recovery;

  test('a failure is retried soon, and a request during a run is not lost', () => {
    const world = new RecoveryWorld();
    world.enable();
    expect(ended(world, current(world), 'refused')).toBe(300_000);
    expect(ended(world, current(world))).toBeGreaterThan(3_600_000);
    const began = current(world);
    world.run('recovery.backup', {});
    expect(ended(world, began)).toBe(0);
  });

  test('a new password is backed up at once', () => {
    const world = new RecoveryWorld();
    world.enable();
    ended(world, current(world));
    world.run('secret.renew', {
      spec: { Name: 'restic', Data: btoa(`${restic}RESTIC_PASSWORD=q`) },
    });
    world.apply(planStateRun(world.store, world.ctx.now, nextRun));
    expect(current(world).nextRunAt).toBe(world.ctx.now);
  });

  test('the key outlasts a disable', () => {
    const world = new RecoveryWorld();
    world.enable();
    const { stateKey, repositoryId } = current(world);
    world.run('recovery.disable', {});
    world.enable();
    expect(current(world)).toMatchObject({ stateKey, repositoryId });
  });
});

describe('the recovery file', () => {
  const file = {
    swarmId: 's',
    createdAt: 1_000,
    repositoryId: 'r',
    stateKey: 'SWMKEY-1-a+/b',
    settings: restic,
  };
  const text = recoveryFileText(file);

  test('it is read as it was written, also with a byte order mark and CRLF', () => {
    expect(parseRecoveryFile(`\uFEFF${text.replaceAll('\n', '\r\n')}`)).toEqual(file);
  });

  test.each([
    [text.slice(0, -20), 'not a recovery file'],
    [text.replace('"natswarmRecovery": 1', '"natswarmRecovery": 2'), 'newer natswarm'],
    [text.replace('"r"', '"../other"'), '"repositoryId"'],
    [text.replace('a+/b', 'a\\nRESTIC_REPOSITORY=/'), '"stateKey"'],
  ])('a damaged one is refused (%#)', (given, error) => {
    expect(() => parseRecoveryFile(given)).toThrow(error);
  });
});
