import { expect, test } from '@jest/globals';
import { switchedVolumeWarnings } from '../../../../compose/check/switched-volumes.ts';
import type { ApiService } from '../../../../domain/model/docker-api.ts';
import type { LocalVolume } from '../../../../domain/interface/operations/local-volume.ts';

interface Scene {
  /** The mount of the deployed service `db`, which was removed if there is none. */
  readonly deployed?: object;
  /** The states of the tracked volumes, all of which `db` has used. */
  readonly tracked?: Readonly<Record<string, string>>;
  readonly service?: string;
}

const old = { Type: 'volume', Source: 'shop_old', Target: '/data' };
const withType = (type: string) => ({ VolumeOptions: { DriverConfig: { Options: { type } } } });
const anonymous = 'shop_db.1-data.service1';
const withAnonymous = {
  deployed: { Type: 'volume', Target: '/data' },
  tracked: { [anonymous]: 'live' },
};

/** @param wanted mounts such as `new:/data` */
function warnings(wanted: readonly string[], scene: Scene): readonly string[] {
  const { deployed, tracked = { shop_old: 'live' }, service = 'db' } = scene;
  const mounts = wanted.map((text) => {
    const [source = '', target = ''] = text.split(':');
    return { type: source.startsWith('/') ? 'bind' : 'volume', source, target };
  });
  const Spec = { Name: 'shop_db', TaskTemplate: { ContainerSpec: { Mounts: [deployed] } } };
  const users = deployed ? { Users: ['shop_db'] } : { Users: [], FormerUsers: ['shop_db'] };
  return switchedVolumeWarnings(
    {
      name: 'project',
      services: { [service]: { volumes: mounts } },
      volumes: {
        old: { name: 'project_old' },
        named: { name: 'data17' },
        alias: { name: 'shop_old', external: true },
      },
    },
    {
      stack: 'shop',
      services: (deployed ? [{ ID: 'service1', Spec }] : []) as unknown as ApiService[],
      tracked: Object.entries(tracked).map(([ID, State]) => ({
        ID,
        Orphaned: ID === anonymous && !deployed,
        Copies: [{ State, Hostname: 'one', ...users }],
      })) as unknown as LocalVolume[],
    },
  );
}

const onNode = 'db starts without shop_old on node one,';

test.each<[string, readonly string[], Scene, string]>([
  ['a new key', ['new:/data'], { deployed: old }, `${onNode} and mounts shop_new at /data`],
  ['a new name', ['named:/data/'], { deployed: old }, `${onNode} and mounts data17 at /data`],
  ['a bind mount', ['/srv:/data'], { deployed: old }, `${onNode} and mounts /srv at /data`],
  ['a new volume at another path', ['new:/var/db'], { deployed: old }, `${onNode} which shop_db`],
  ['an anonymous volume', [':/data'], { deployed: old }, `${onNode} which shop_db`],
  ['a new volume after the stack’s removal', ['new:/data'], {}, `${onNode} which shop_db`],
  [
    'a renamed service',
    ['new:/data'],
    { deployed: old, service: 'pg' },
    'pg starts without shop_old',
  ],
  [
    'a new volume in place of NFS',
    ['new:/data'],
    { deployed: { ...old, ...withType('nfs') }, tracked: {} },
    'db starts without shop_old, and mounts shop_new',
  ],
  [
    'a name for the anonymous volume of a renamed service',
    ['new:/data'],
    { ...withAnonymous, service: 'pg' },
    `pg starts without ${anonymous} on node one`,
  ],
])('%s leaves data behind', (_, wanted, scene, text) => {
  expect(warnings(wanted, scene)).toEqual([expect.stringContaining(text)]);
});

const both = { shop_old: 'live', shop_new: 'live' };

test.each<[string, readonly string[], Scene]>([
  ['the same volume', ['old:/data'], { deployed: old }],
  ['the same volume at another path', ['old:/old', 'new:/data'], { deployed: old }],
  ['the same volume under another key', ['alias:/data'], { deployed: old }],
  ['the same volume after the stack’s removal', ['old:/data', 'new:/logs'], {}],
  ['a volume that has data', ['new:/data'], { deployed: old, tracked: both }],
  ['a volume that has data, after the stack’s removal', ['new:/data'], { tracked: both }],
  ['a volume that was only read', ['new:/data'], { deployed: { ...old, ReadOnly: true } }],
  ['a volume that is missing', ['new:/data'], { deployed: old, tracked: { shop_old: 'missing' } }],
  ['a tmpfs volume', ['new:/data'], { deployed: { ...old, ...withType('tmpfs') }, tracked: {} }],
  ['a removed service’s anonymous volume', ['new:/data'], { tracked: { [anonymous]: 'live' } }],
  ['an anonymous volume that the leader warns of', ['new:/data'], withAnonymous],
  ['a new service with other paths', ['new:/cache'], { deployed: old, service: 'cache' }],
  ['a project directory', ['new:/data'], { deployed: { ...old, Source: 'shop_dir-data' } }],
])('%s gets no warning', (_, wanted, scene) => {
  expect(warnings(wanted, scene)).toEqual([]);
});
