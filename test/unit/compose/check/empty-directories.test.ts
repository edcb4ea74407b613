import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { refuseEmptyDirectories } from '../../../../compose/check/empty-directories.ts';
import { type ComposeMount, realPath } from '../../../../compose/read/project-path.ts';
import type { ApiNode, ApiService } from '../../../../domain/model/docker-api.ts';
import type {
  LocalVolume,
  LocalVolumeCopy,
} from '../../../../domain/interface/operations/local-volume.ts';
import { directoryName } from '../../../../domain/orchestration/volume-placement/directories.ts';
import { holdsNothing } from '../../../../engine/holds-nothing.ts';

const root = mkdtempSync(join(tmpdir(), 'natswarm-empty-'));
afterAll(() => rmSync(root, { recursive: true }));

const files = {
  'old/data/table': 'rows',
  'copied/data/table': 'rows',
  'cloned/data/.gitkeep': '',
  'file/data': 'rows',
  'touched/data': '',
  'linked/compose.yaml': '',
};
for (const [path, content] of Object.entries(files)) {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), content);
}
symlinkSync('../old/data', join(root, 'linked/data'));

const dataOf = (checkout: string): string => join(root, checkout, 'data');
const here = { ID: 'a', Description: { Hostname: 'host-a' } } as ApiNode;

const record = (checkout: string, NodeID: string, copy: Partial<LocalVolumeCopy>): LocalVolume => ({
  ID: directoryName(dataOf(checkout)),
  Path: dataOf(checkout),
  Copies: [
    { NodeID, Hostname: `host-${NodeID}`, State: 'live', Available: true, Users: [], ...copy },
  ],
  Orphaned: false,
  Warnings: [],
});
const inUse = { Users: ['shop_db'] };
const removed = { FormerUsers: ['shop_db'] };

interface Case {
  /** The checkout that is deployed now. */
  readonly checkout?: string;
  /** The checkout that the deployed service mounts. */
  readonly deployed?: string;
  readonly tracked?: readonly LocalVolume[];
  readonly mount?: Partial<ComposeMount>;
  readonly label?: string;
  readonly isRemote?: boolean;
  /** The Compose file is in a subdirectory, and mounts `../data`. */
  readonly isBeside?: boolean;
  /** The nodes report that the earlier directory is empty. */
  readonly isAbsent?: boolean;
}

function check(given: Case): Promise<void> {
  const { checkout = 'new', deployed, tracked = [], label = '', isAbsent = false } = given;
  const source = dataOf(checkout);
  const mount = given.isRemote
    ? { type: 'volume', source: 'dir-data', target: '/d' }
    : {
        type: 'bind',
        source,
        target: '/d',
        ...(!given.isBeside && { 'x-project-path': 'data' }),
        ...given.mount,
      };
  const db = { volumes: [mount], deploy: { labels: { 'natswarm.directories': label } } };
  const Mounts = [{ Type: 'bind', Source: dataOf(deployed ?? ''), Target: '/d' }];
  const service = { Spec: { Name: 'shop_db', TaskTemplate: { ContainerSpec: { Mounts } } } };
  return refuseEmptyDirectories(
    { survey: async (names) => names.map((ID) => ({ ID, Absent: isAbsent })) },
    { name: 'shop', services: { db } },
    given.isRemote ? [{ name: 'shop_dir-data', dir: source, subpaths: [] }] : [],
    {
      stack: 'shop',
      projectDir: join(dirname(source), given.isBeside ? 'deploy' : ''),
      here: given.isRemote ? undefined : here,
      nodes: [here],
      services: deployed ? [service as unknown as ApiService] : [],
      tasks: [],
      tracked,
      resolve: realPath,
      holdsNothing,
      warn: () => {},
    },
  );
}

test.each<[string, Case]>([
  ['a second checkout', { deployed: 'old', tracked: [record('old', 'a', inUse)] }],
  ['a second checkout of an untracked directory', { deployed: 'old' }],
  ['a clone with only .gitkeep', { deployed: 'old', checkout: 'cloned' }],
  ['an empty file in place of a database file', { deployed: 'file', checkout: 'touched' }],
  [
    'a move to this node without the data',
    { deployed: 'new', tracked: [record('new', 'b', inUse)] },
  ],
])('%s is refused, with the ways out of a deployed service', async (_, given) => {
  await expect(check(given)).rejects.toThrow(/--allow-unsafe.*"\.\/data=none"/);
});

test.each<[string, LocalVolume, Case]>([
  ['another manager', record('far', 'b', removed), {}],
  ['the same path on another manager', record('new', 'b', removed), {}],
  [
    'another manager while the home is down',
    record('new', 'b', { ...removed, Available: false }),
    {},
  ],
  ['another checkout', record('old', 'a', removed), {}],
  ['a workstation', record('far', 'b', removed), { isRemote: true }],
])('after the stack’s removal, a deploy from %s is refused', async (_, home, given) => {
  await expect(check({ ...given, tracked: [home] })).rejects.toThrow(
    new RegExp(`on node ${home.Copies[0]?.Hostname}.*"natswarm volume release ${home.Path}"`),
  );
});

test.each<[string, Case]>([
  ['a first deploy', {}],
  ['an unchanged mount', { deployed: 'new', tracked: [record('old', 'a', removed)] }],
  ['a checkout with a copy of the data', { deployed: 'old', checkout: 'copied' }],
  ['a checkout that links to the data', { deployed: 'old', checkout: 'linked' }],
  [
    'a checkout after one without data',
    { deployed: 'cloned', tracked: [record('old', 'a', removed)] },
  ],
  ['a checkout after one that was deleted', { deployed: 'gone' }],
  ['a directory that is listed with none', { deployed: 'old', label: './data=none' }],
  ['a read-only mount', { deployed: 'old', mount: { read_only: true } }],
  ['a service that stays on its node', { deployed: 'old', mount: { 'x-on-pinned-node': true } }],
  [
    'a home that its node reports as empty',
    { tracked: [record('far', 'b', removed)], isAbsent: true },
  ],
  ['a released directory', { tracked: [record('far', 'b', { State: 'replaced' })] }],
  ['a stack with a longer name', { tracked: [record('old', 'a', { Users: ['shop_test_db'] })] }],
  ['another stack’s path on another node', { tracked: [record('new', 'b', { Users: ['x_db'] })] }],
  [
    'a service that waits for the restore of a lost node',
    { deployed: 'new', tracked: [record('new', 'b', { ...inUse, Available: false })] },
  ],
])('%s causes no refusal', async (_, given) => {
  await expect(check(given)).resolves.toBeUndefined();
});

describe('with a README and a licence in Git', () => {
  const shell = (script: string): unknown => execFileSync('sh', ['-ec', script], { cwd: root });
  const commit = 'git add .; git -c user.name=a -c user.email=a@example.com commit -qm files';
  // Git fails as it does for a clone of another user, which only root could create.
  const unreadable = 'echo [ >>.git/config';
  let clones = 0;

  /** Returns the name of a new clone, in which the script has run. */
  function clone(script = ''): string {
    const name = `clone${clones++}`;
    shell(`git clone -q repository ${name}; cd ${name}; ${script}`);
    return name;
  }

  beforeAll(() => {
    shell(`git init -q repository; cd repository; mkdir -p data/sub; echo text >data/README.md
      echo text >data/LICENSE; echo text >'data/sub/readme 2.txt'; ${commit}`);
  });

  test.each([
    ['a fresh clone', ''],
    ['other modes', 'chmod -R 777 data'],
    ['converted line endings', 'git config core.autocrlf true; rm -r data; git checkout -q .'],
    ['a clone that Git refuses to read', unreadable],
  ])('%s does not count as data', async (_, script) => {
    const checkout = clone(script);
    for (const given of [
      { deployed: 'old' },
      { tracked: [record('far', 'b', removed)] },
      { tracked: [record('far', 'b', removed)], isRemote: true },
    ])
      await expect(check({ ...given, checkout })).rejects.toThrow('is missing or empty');
  });

  test.each([
    ['a changed README', 'echo more >>data/README.md'],
    ['a staged change', 'echo more >>data/README.md; git add .'],
    ['an untracked README', 'echo text >data/README.txt'],
    ['another tracked file', `echo rows >data/seed.sql; ${commit}`],
    ['a README outside a repository', 'rm -rf .git'],
    ['a copy into an unreadable clone', `${unreadable}; echo rows >data/table`],
    [
      'a directory named README in an unreadable clone',
      `${unreadable}; mkdir data/README; echo rows >data/README/table`,
    ],
  ])('%s counts as data', async (_, script) => {
    await expect(check({ deployed: 'old', checkout: clone(script) })).resolves.toBeUndefined();
  });

  test.each(['', unreadable])(
    'a second clone is refused only once the service has written to the first: %j',
    async (script) => {
      const given = { deployed: clone(script), checkout: clone(script) };
      await expect(check(given)).resolves.toBeUndefined();
      shell(`echo rows >${given.deployed}/data/table`);
      await expect(check(given)).rejects.toThrow('is missing or empty');
    },
  );

  test('the README of the earlier directory is data if the new one is empty', async () => {
    await expect(check({ deployed: clone() })).rejects.toThrow('is missing or empty');
  });
});

test('a path beside the project, such as ../data, is checked like one inside', async () => {
  const beside = { isBeside: true, deployed: 'old' };
  await expect(check(beside)).rejects.toThrow('"../data=none"');
  for (const given of [
    { label: '../data=none' },
    { checkout: 'copied' },
    { checkout: 'old' },
    { mount: { source: join(root, 'other') } },
  ])
    await expect(check({ ...beside, ...given })).resolves.toBeUndefined();
});
