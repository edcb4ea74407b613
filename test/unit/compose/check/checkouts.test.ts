// The modes, metadata files and owners of a checkout. test/cluster/ssh-checkouts.test.ts deploys such checkouts.

import { chmodSync, mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from '@jest/globals';
import { withPortableMounts } from '../../../../compose/translate/portable-mounts.ts';
import type { ComposeService, ComposeServices } from '../../../../compose/translate/service.ts';
import type { ComposeProject } from '../../../../compose/translate/stack-file.ts';
import { ownerWarnings } from '../../../../compose/check/volume-owners.ts';

/** Modes by file name. */
type Files = Readonly<Record<string, number>>;

const projectDir = mkdtempSync(join(tmpdir(), 'natswarm-checkouts-'));
afterAll(() => rmSync(projectDir, { recursive: true }));
const dir = join(projectDir, 'dir');
const { gid } = statSync(projectDir);
const swarm = { here: undefined, nodes: [], services: [], tasks: [], volumes: new Set<string>() };
const target = {
  ...swarm,
  stack: 'shop',
  projectDir,
  isRemote: true,
  hasDefaultPolicy: false,
  warn: () => undefined,
};
const mount = { type: 'bind', source: dir, target: '/dir' };
const reader: ComposeService = { volumes: [{ ...mount, read_only: true }] };

function checkOut(
  files: Files,
  services: ComposeServices = { web: reader },
  dirMode = 0o755,
): ComposeProject {
  rmSync(dir, { recursive: true, force: true });
  mkdirSync(dir);
  chmodSync(dir, dirMode);
  for (const [name, mode] of Object.entries(files)) {
    writeFileSync(join(dir, name), 'x');
    chmodSync(join(dir, name), mode);
  }
  return withPortableMounts({ name: 'shop', services }, target).project;
}

const configsOf = ({ services }: ComposeProject): string =>
  (services?.['web']?.configs ?? []).map((use) => `${use.target}:${use.mode}`).join(' ');

test.each([
  ['664', 0o644],
  ['666', 0o644],
  ['775', 0o755],
  ['660', 0o640],
])('the mode %s is sent without the write bits of group and others', (mode, plain) => {
  expect(checkOut({ a: Number.parseInt(mode, 8) })).toEqual(checkOut({ a: plain }));
});

test.each(['.DS_Store', '._.DS_Store', '._a', 'Thumbs.db', 'Desktop.ini', 'a:Zone.Identifier'])(
  '%s is not sent with its directory',
  (name) => expect(configsOf(checkOut({ a: 0o644, [name]: 0o644 }))).toBe('/dir/a:644'),
);

test.each(['._own', '.htaccess', 'my-thumbs.db'])('%s is sent with its directory', (name) => {
  expect(configsOf(checkOut({ [name]: 0o644 }))).toBe(`/dir/${name}:644`);
});

test('a metadata file that is mounted by name is sent', () => {
  const web = { volumes: [{ ...mount, source: join(dir, 'desktop.ini') }] };
  expect(configsOf(checkOut({ 'desktop.ini': 0o644 }, { web }))).toBe('/dir:644');
});

const writer = (user: string): ComposeService => ({ user, volumes: [mount] });
const stranger = writer('4242:4242');

function warnings(
  given: ComposeServices,
  mode = 0o755,
  files: Files = { '.gitkeep': 0o644 },
): readonly string[] {
  const { services = {} } = checkOut(files, given, mode);
  return ownerWarnings(
    services,
    { name: 'shop_dir-dir', dir, subpaths: [] },
    { stack: 'shop', node: 's1' },
  );
}

test.each<[string, ComposeService, number]>([
  ['has no group', writer('4242'), 0o755],
  ['is outside the group that may write', stranger, 0o775],
  ['is in a group that may not write', writer(`4242:${gid}`), 0o755],
])('there is a warning for a user who is not the owner and %s', (_, web, mode) => {
  expect(warnings({ web, other: writer('') }, mode)).toEqual([
    expect.stringContaining('chown -R 4242 '),
  ]);
});

test.each<[string, ComposeService, number]>([
  ['runs as root', writer('0:4242'), 0o755],
  ['runs as its image’s user', writer(''), 0o755],
  ['has a user name', writer('node'), 0o755],
  ['has the directory’s group', writer(`4242:${gid}`), 0o775],
  ['adds the directory’s group', { ...stranger, group_add: [`${gid}`] }, 0o775],
  ['has a group name', writer('4242:staff'), 0o775],
  ['mounts a world-writable directory', stranger, 0o777],
  ['only reads', { ...stranger, ...reader }, 0o755],
  [
    'waits for one that may set the owner',
    { ...stranger, depends_on: { init: { condition: 'service_completed_successfully' } } },
    0o755,
  ],
])('there is no warning for a service that %s', (_, web, mode) => {
  expect(warnings({ web, init: writer('') }, mode)).toEqual([]);
});

test('there is no warning for an empty directory, whose owner may come from the image', () => {
  expect(warnings({ web: stranger }, 0o755, {})).toEqual([]);
});

test('the remedy for several users does not give the volume to one of them', () => {
  const shared = expect.stringContaining('chmod -R a+rwX');
  expect(warnings({ web: stranger, worker: writer('4343') })).toEqual([shared, shared]);
});
