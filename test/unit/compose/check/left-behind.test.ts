import { expect, test } from '@jest/globals';
import { leftBehindWarnings } from '../../../../compose/check/left-behind.ts';
import type { ComposeMount } from '../../../../compose/read/project-path.ts';
import type { LocalVolume } from '../../../../domain/interface/operations/local-volume.ts';
import type { ApiService } from '../../../../domain/model/docker-api.ts';
import { recordNameOf } from '../../../../domain/orchestration/volume-placement/directories.ts';

const mountOf = (place: string): ComposeMount =>
  place.startsWith('/')
    ? { type: 'bind', source: place }
    : { type: 'volume', source: place.replace('shop_', '') };

/** @param deployed its present mount of `had`; undefined if the service was removed */
function warnings(
  had: string,
  deployed: 'rw' | 'ro' | 'other' | undefined,
  wanted: readonly string[],
  name = 'app',
): readonly string[] {
  const users =
    deployed === 'rw' || deployed === 'ro'
      ? { Users: ['shop_app'] }
      : { Users: [], FormerUsers: ['shop_app'] };
  const volume = {
    ID: recordNameOf(had),
    ...(had.startsWith('/') && { Path: had }),
    Copies: [{ State: 'live', Hostname: 'one', ...users }],
  } as unknown as LocalVolume;
  const Mounts = [
    { Source: deployed === 'other' ? '/srv/other' : had, ReadOnly: deployed === 'ro' },
  ];
  const service = {
    Spec: { Name: 'shop_app', TaskTemplate: { ContainerSpec: { Mounts } } },
  } as unknown as ApiService;
  return leftBehindWarnings(
    { name: 'shop', services: { [name]: { volumes: wanted.map(mountOf) } } },
    {
      stack: 'shop',
      services: deployed ? [service] : [],
      tracked: [volume],
      resolve: (path) => path,
    },
  );
}

test.each([
  ['another checkout', '/srv/one/data', 'rw', ['/srv/two/data']],
  ['a deploy over SSH after the stack’s removal', '/srv/one/data', undefined, ['shop_dir-data']],
  ['another source over SSH', 'shop_dir-data', 'rw', ['shop_dir-storage']],
  ['a mount that has become read-only over SSH', 'shop_dir-data', 'rw', []],
] as const)('%s leaves data behind', (_, had, deployed, wanted) => {
  expect(warnings(had, deployed, wanted)).toEqual([
    expect.stringContaining(`app starts without ${had} on node one`),
  ]);
});

test.each([
  ['the same directory', '/srv/one/data', 'rw', ['/srv/one/data']],
  ['the same volume after the stack’s removal', 'shop_dir-data', undefined, ['shop_dir-data']],
  ['a mount of the directory above', '/srv/one/data', 'rw', ['/srv/one']],
  ['a directory that was only read', '/srv/one/conf', 'ro', ['/srv/two/conf']],
  ['the next deploy', '/srv/one/data', 'other', ['/srv/other']],
] as const)('%s gets no warning', (_, had, deployed, wanted) => {
  expect(warnings(had, deployed, wanted)).toEqual([]);
});

test('a renamed service leaves data behind, unless it mounts the same place or nothing', () => {
  const renamed = (...wanted: string[]): readonly string[] =>
    warnings('/srv/one/data', 'rw', wanted, 'db');
  expect(renamed('/srv/two/data')).toEqual([expect.stringContaining('which shop_app has used')]);
  expect([...renamed('/srv/one/data'), ...renamed()]).toEqual([]);
});
