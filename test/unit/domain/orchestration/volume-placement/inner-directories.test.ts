// Paths inside a tracked directory that the label lists, such as another disk.

import { expect, test } from '@jest/globals';
import { limits } from '../../../../../domain/common/limits.ts';
import type { Mount } from '../../../../../domain/model/spec.ts';
import { backupTermsOf } from '../../../../../domain/orchestration/volume-placement/backup-terms.ts';
import { putHome } from '../../../../../domain/orchestration/volume-placement/copies.ts';
import {
  directoryName,
  directoryNamesOf,
  nestingLevels,
} from '../../../../../domain/orchestration/volume-placement/directories.ts';
import { volumeUses } from '../../../../../domain/orchestration/volume-placement/mounts.ts';
import { range } from '../../../../support/tier.ts';
import { now } from '../../interface/commands/helpers.ts';
import { RecoveryWorld } from '../../volumes/recovery/world.ts';

const [outer, inner] = [directoryName('/srv/app'), directoryName('/srv/app/media')];
const bind = (Source: string, Target = '/data'): Mount => ({ Type: 'bind', Source, Target });
const labels = (list: string) => ({ 'natswarm.directories': list });

function record(world: RecoveryWorld, id: string, more: object = {}): void {
  const copy = { nodeId: 'n1', hostname: 'h1', state: 'live', confirmedAt: now } as const;
  world.apply([putHome({ id, copies: [{ ...copy, users: ['app.1'], ...more }] })]);
}

function worldWith(list: string, mounts = [bind('/srv/app')]): RecoveryWorld {
  const world = new RecoveryWorld();
  world.serve('app', mounts, 'n1', { Labels: labels(list) });
  record(world, outer);
  return world;
}

function listedInside(world: RecoveryWorld): readonly string[] | undefined {
  const task = world.task(world.store.service(world.serve('job', []))!, 'new');
  return backupTermsOf(world.store, world.home(outer), task, 'n1').listedInside;
}

test.each([
  ['/srv/app,/srv/app/media', '/srv/app', [outer, inner]],
  ['/srv/app,/srv/app/media=none', '/srv/app', [outer]],
  ['/srv/app=none,/srv/app/media', '/srv/app/', [inner]],
  ['/srv/app,/srv/app/media', '/srv/app/db', [outer]],
  ['/srv/app,/srv/app2', '/srv/app', [outer]],
  ['/srv/app,/srv/app/media', '/', []],
])('with the label %s, a mount of %s uses %j', (list, source, names) => {
  expect(directoryNamesOf(labels(list), [bind(source)])).toEqual(names);
});

test.each(['/srv/app/media', '/srv/app,/srv/app2', '/srv/app,/srv/app/../../etc'])(
  'the label %s is refused for a mount of /srv/app',
  (list) => expect(() => worldWith(list)).toThrow('label natswarm.directories'),
);

test.each([
  ['/srv/app/media', [`pause ${outer},${inner} 0 3 * * *`]],
  ['/srv/app/media=live', [`live ${inner} 0 3 * * *`, `pause ${outer} 0 3 * * *`]],
  ['/srv/app/media=none', [`pause ${outer} 0 3 * * *`]],
])('recovery follows the inner entry %s', (entry, jobs) => {
  const world = worldWith(`/srv/app,${entry}`);
  record(world, inner);
  world.enable();
  expect(world.jobs()).toEqual(jobs);
});

test.each([[[]], [[bind('/srv/app/media', '/data/media/')]]])(
  'a verification mounts the inner directory once, beside the mounts %j',
  (more) => {
    const { store } = worldWith('/srv/app,/srv/app/media', [bind('/srv/app'), ...more]);
    expect(volumeUses(store).get(inner)).toMatchObject([
      { mount: { Target: expect.stringMatching(/^\/data\/media\/?$/) } },
    ]);
  },
);

test.each([
  ['/srv/app', []],
  ['/srv/app,/srv/app/media,/srv/app/tmp/cache=none', ['/media', '/tmp/cache']],
])('the backup of a directory with the label %s may omit %j', (list, paths) => {
  expect(listedInside(worldWith(list))).toEqual(paths);
});

test('a backup may omit a directory that is tracked on the same node, also through a link', () => {
  const world = worldWith('/srv/app');
  record(world, outer, { realPath: '/disk/app' });
  record(world, inner);
  record(world, directoryName('/disk/app/logs'));
  record(world, directoryName('/srv/app/elsewhere'), { nodeId: 'n2' });
  expect(listedInside(world)?.toSorted()).toEqual(['/logs', '/media']);
});

test('the exclusion by a service that does not use the directory does not count', () => {
  const world = worldWith('/srv/app');
  world.serve('other', [bind('/srv/app/media')], 'n2', { Labels: labels('/srv/app/media=none') });
  expect(listedInside(world)).toEqual([]);
});

test('the removal of a service with an exclusion does not fail the backups', () => {
  const world = worldWith('/srv/app,/srv/app/media=none');
  world.run('service.remove', { id: world.store.serviceByName('app')?.id });
  expect(listedInside(world)).toBeUndefined();
});

test('a task gets a limited number of inner paths, those of the label first', () => {
  const world = worldWith('/srv/app,/srv/app/media=none');
  for (const n of range(0, limits.directoriesMax)) record(world, directoryName(`/srv/app/${n}`));
  const paths = listedInside(world);
  expect([paths?.length, paths?.[0]]).toEqual([limits.directoriesMax, '/media']);
});

test('a restore takes a directory after those that contain it', () => {
  const [deepest, beside] = [directoryName('/srv/app/media/x'), directoryName('/srv/app2')];
  const levels = nestingLevels([deepest, inner, 'db', outer, beside].map((name) => ({ name })));
  expect(levels.map((level) => level.map(({ name }) => name))).toEqual([
    ['db', outer, beside],
    [inner],
    [deepest],
  ]);
});
