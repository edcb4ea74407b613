import { describe, expect, test } from '@jest/globals';
import { nextRun } from '../../../../../actors/manager/leader/next-run.ts';
import { AlertTracker } from '../../../../../domain/monitoring/alerts/tracker.ts';
import { scheduledJobOf } from '../../../../../domain/volumes/backups/backup.ts';
import type { Alert } from '../../../../../domain/model/alerting.ts';
import { problems as allProblems } from '../../../../../domain/monitoring/problems/problems.ts';
import { recoveryId } from '../../../../../domain/model/recovery.ts';
import type { Mount } from '../../../../../domain/model/spec.ts';
import { isVolumeName } from '../../../../../domain/spec/labels/volume.ts';
import { patchOf } from '../../../../../domain/store/changes.ts';
import { recoveryProblems } from '../../../../../domain/monitoring/problems/recovery.ts';
import { putHome, spareName } from '../../../../../domain/orchestration/volume-placement/copies.ts';
import {
  directoryName,
  directoryOfSpare,
  isTrackable,
  pathOfDirectory,
} from '../../../../../domain/orchestration/volume-placement/directories.ts';
import { advanceTransfer } from '../../../../../domain/volumes/transfers/transfer.ts';
import { volumeWarnings } from '../../../../../domain/volumes/discovery/warnings.ts';
import { lostVolumes } from '../../../../../domain/volumes/recovery/restore-plan.ts';
import {
  checkDirectoriesOf,
  type PathReports,
} from '../../../../../domain/volumes/discovery/directory-checks.ts';
import { now } from '../../interface/commands/helpers.ts';
import { RecoveryWorld, restic, volume } from '../../volumes/recovery/world.ts';

test.each(['/data', '/srv/my-app/.data_1', '/srv/ü 100%/a=b', '/srv/natswarm-abc', '/a_2f/b.c'])(
  'the name of %s is a volume name that spells it, and no other path',
  (path) => {
    const name = directoryName(path);
    expect([isVolumeName(name), pathOfDirectory(name), directoryOfSpare(name)]).toEqual([
      true,
      path,
      undefined,
    ]);
    const spare = spareName(name, 'abc');
    expect([pathOfDirectory(spare), directoryOfSpare(spare)]).toEqual([undefined, path]);
  },
);

test.each([
  'natswarm.dir',
  'natswarm.dir.',
  'natswarm.dir.srv._2e_2e.etc',
  'natswarm.dir.srv_2fa',
  'natswarm.dir.a_00',
  'natswarm.dir.a_ff',
  'natswarm.dir..a',
  'data',
])('%s spells no path', (name) => expect(pathOfDirectory(name)).toBeUndefined());

test('system directories, sockets and devices are not trackable', () => {
  const refused = [
    '/',
    '/etc',
    '/etc/ssl',
    '/usr/lib',
    '/root',
    '/root/.ssh',
    '/var/lib/docker/volumes',
    '/dev/dri',
    '/run/x',
    '/srv/a.sock',
    '/srv/../etc',
    'data',
    `/${'a'.repeat(300)}`,
  ];
  expect(refused.filter(isTrackable)).toEqual([]);
  expect(
    ['/root/app/data', '/var/lib/gitea', '/library', ['', 'home', 'me', 'x'].join('/')].filter(
      (path) => !isTrackable(path),
    ),
  ).toEqual([]);
});

const bind = (Source: string, ReadOnly = false): Mount => ({
  Type: 'bind',
  Source,
  Target: Source,
  ReadOnly,
});
const data = directoryName('/srv/data');

/** A service that a deploy has pinned to n2. */
function pinnedWorld(list = '/srv/data', mounts: readonly Mount[] = []): RecoveryWorld {
  const world = new RecoveryWorld();
  const TaskTemplate = {
    ContainerSpec: { Image: 'app:1', Mounts: [bind('/srv/data/db'), ...mounts] },
    Placement: { Constraints: ['node.id==n2'] },
  };
  world.serve('db', mounts, 'n2', {
    TaskTemplate,
    Labels: list ? { 'natswarm.directories': list } : {},
  });
  const copy = {
    nodeId: 'n2',
    hostname: 'h2',
    state: 'live',
    users: ['db.1'],
    confirmedAt: now,
  } as const;
  if (list) world.apply([putHome({ id: data, copies: [copy] })]);
  return world;
}

test.each([
  ['/srv/other', 'no bind mount from "/srv/other"'],
  ['/srv/data=sometimes', 'PATH=pause|stop|live|none'],
  ['./data', 'no bind mount'],
  ['/etc/app', 'system directory'],
  [Array(65).fill('/srv/data').join(), 'more than 64'],
])('the label %s is refused', (list, why) => {
  expect(() => pinnedWorld(list, [bind('/etc/app')])).toThrow(why);
});

test('a directory counts as missing by the report of its own node, or else by its record', () => {
  const world = pinnedWorld();
  const check = (...reports: PathReports): readonly string[] =>
    checkDirectoriesOf(world.store, [...world.store.list('service')], reports);
  const [path, missing] = ['/srv/data', [expect.stringContaining('volume release /srv/data')]];
  expect(check()).toEqual([]);
  expect(check({ nodeId: 'n1', path, fate: 'missing' })).toEqual([]);
  expect(check({ nodeId: 'n2', path, fate: 'missing' })).toEqual(missing);
  const copies = world.home(data).copies.map((copy) => ({ ...copy, state: 'missing' as const }));
  world.apply([putHome({ id: data, copies })]);
  expect(check()).toEqual(missing);
  expect(check({ nodeId: 'n2', path })).toEqual([]);
  expect(() => world.run('home.release', { id: data, reports: [null] })).toThrow('"reports"');
});

describe('recovery', () => {
  test.each([
    ['n2', 1],
    ['n1', 2],
  ])(
    'with an unused link on %s to the path of a directory on n2, it saves and restores %d',
    (nodeId, count) => {
      const world = pinnedWorld();
      const copies = world
        .home(data)
        .copies.map((copy) => ({ ...copy, nodeId, realPath: '/srv/data' }));
      world.apply([
        putHome({ id: directoryName('/srv/1/data'), copies, lastBackupAt: now - 1 }),
        putHome({ ...world.home(data), lastBackupAt: now }),
      ]);
      world.enable();
      expect(world.jobs()).toContain(`pause ${data} 0 3 * * *`);
      expect([world.jobs().length, lostVolumes(world.store).length]).toEqual([count, count]);
    },
  );

  test('a directory shares the freeze of its service’s volumes, unless it has another method', () => {
    const [together, apart] = ['/srv/data', '/srv/data=live'].map((list) =>
      pinnedWorld(list, [volume('wal')]),
    );
    for (const world of [together, apart]) world?.enable();
    expect(together?.jobs()).toEqual([`pause ${data},wal 0 3 * * *`]);
    expect(apart?.jobs()).toEqual([`live ${data} 0 3 * * *`, 'pause wal 0 3 * * *']);
  });

  test.each([
    [data, 'wal'],
    ['wal', data],
  ])('a manual job gives %s a later schedule, as the guide shows for uploads', (id, other) => {
    const world = pinnedWorld('/srv/data', [volume('wal')]);
    world.enable();
    world.run('home.backup', { id, method: 'live', schedule: '0 4 * * *' });
    world.plan();
    world.run('home.backup', { id });
    expect(world.jobs()).toEqual([`pause ${other} 0 3 * * *`]);
    expect(scheduledJobOf(world.store, id)?.spec.Labels).toEqual({
      'natswarm.schedule': '0 4 * * *',
    });
    expect(world.status().NotCovered).toEqual([]);
  });

  test('a swarm that had recovery before is told to enable it again', () => {
    const world = pinnedWorld();
    world.run('recovery.enable', { secret: 'restic' });
    world.apply([patchOf('recovery', recoveryId, { coversDirectories: undefined })]);
    world.plan();
    const advice = expect.stringContaining('"natswarm recovery enable" again');
    expect(world.jobs()).toEqual([]);
    expect(world.status().NotCovered).toEqual([{ Name: '/srv/data', Reason: advice }]);
    expect(volumeWarnings(world.store, world.home(data))).toEqual([advice]);
    world.enable();
    expect([world.status().NotCovered, world.status().Backups.at(-1)]).toMatchObject([
      [],
      { Name: '/srv/data', Running: true },
    ]);
  });

  test('the alert about a bind mount stays open until its directory has a job, and names each step', () => {
    const tracker = new AlertTracker();
    let open: readonly Alert[] = [];
    let at = now;
    const alertsOf = ({ store: view }: RecoveryWorld): readonly Alert[] => {
      for (const end = at + 120_000; at < end; at += 10_000) {
        const found = allProblems({ view, nextRun }, at).filter(
          ({ kind }) => kind === 'not-backed-up',
        );
        open = tracker.next(view, found, open, at, false);
      }
      return open;
    };
    const upgraded = (list: string): RecoveryWorld => {
      const world = pinnedWorld(list);
      world.run('recovery.enable', { secret: 'restic' });
      world.apply([patchOf('recovery', recoveryId, { coversDirectories: undefined })]);
      return world;
    };
    const [first] = alertsOf(upgraded(''));
    expect(first?.text).toMatch(/natswarm.directories; then run "natswarm recovery enable"/);

    const world = upgraded('/srv/data');
    const both = [first, { text: expect.stringContaining('run "natswarm recovery enable"') }];
    expect(alertsOf(world)).toMatchObject(both as object[]);
    world.enable();
    expect(alertsOf(world)).toEqual([]);
    expect(alertsOf(upgraded('/srv/data=none'))).toEqual([]);
  });

  test('a backup is refused while its node is down, whatever the method', () => {
    const world = pinnedWorld();
    world.setDown('n2');
    const backup = { id: directoryName('/srv/data'), secret: 'restic', method: 'stop' };
    expect(() => world.run('home.backup', backup)).toThrow('node h2 is not ready');
  });

  test('only what a label excludes, or what is read from the system, counts as excluded', () => {
    const mounts = [
      bind('/mnt/nfs'),
      bind('/etc/ssl', true),
      bind('/srv/more'),
      bind('/run/docker.sock'),
    ];
    const world = pinnedWorld('/srv/data,/mnt/nfs=none', mounts);
    world.enable();
    expect(world.status().NotCovered.map(({ Name, Excluded }) => [Name, Excluded])).toEqual([
      ['/mnt/nfs (db)', true],
      ['/etc/ssl (db)', true],
      ['/srv/more (db)', undefined],
    ]);
  });

  test('a covered volume that becomes split, and an outdated recovery file, are problems', () => {
    const world = new RecoveryWorld();
    world.serve('db', [volume('data')]);
    world.enable();
    world.run('recovery.export', {});
    const { copies } = world.home('data');
    const problems = (): readonly string[] =>
      recoveryProblems(world.store, now).map(({ name, what }) => `${name} ${what}`);
    expect(problems()).toEqual([]);
    world.apply([
      putHome({
        id: 'data',
        lastBackupAt: now,
        copies: [...copies, ...copies.map((one) => ({ ...one, nodeId: 'n2' }))],
      }),
    ]);
    world.plan();
    world.run('secret.renew', {
      spec: { Name: 'restic', Data: btoa(`${restic}AWS_SECRET_ACCESS_KEY=new\n`) },
    });
    expect(problems()).toEqual([
      'Volume data is no longer backed up',
      'The recovery file is outdated',
    ]);
  });

  test('a split that outlives its service names the command that resumes the backups', () => {
    const world = new RecoveryWorld();
    world.serve('db', [volume('data')]);
    world.enable();
    const jobs = world.jobs();
    const { copies } = world.home('data');
    const ofPreview = copies.map((one) => ({ ...one, nodeId: 'n2', users: ['pr1_db.1'] }));
    world.apply([putHome({ id: 'data', lastBackupAt: now, copies: [...copies, ...ofPreview] })]);
    world.plan();
    const remedy = expect.stringContaining('"natswarm volume release data --node h2"');
    expect(recoveryProblems(world.store, now)).toEqual([expect.objectContaining({ why: remedy })]);
    expect(volumeWarnings(world.store, world.home('data'))).toEqual([remedy]);
    world.run('home.release', { id: 'data', node: 'n2' });
    world.plan();
    expect([world.jobs(), recoveryProblems(world.store, now)]).toEqual([jobs, []]);
    expect(world.home('data').isReleased).toBeUndefined();
  });
});

test.each(['/srv/data', ''])('a refused move names the mount and the remedy (label %j)', (list) => {
  const world = pinnedWorld(list, [volume('wal')]);
  expect(() => world.run('home.move', { id: 'wal', node: 'n3' })).toThrow(
    /db mounts \/srv\/data\S* from its node.*Replace each/,
  );
});

test('a restore on another node takes the pin along', () => {
  const world = pinnedWorld();
  world.enable();
  world.run('home.restore', { id: data, node: 'n3', overwrite: true });
  for (let { transfer } = world.home(data); transfer; { transfer } = world.home(data))
    world.apply(advanceTransfer(world.store, transfer, new Map([[data, { isDone: true }]]), now));
  expect(world.named('db').spec.TaskTemplate.Placement?.Constraints).toEqual(['node.id==n3']);
});
