// The local copy that a backup makes during its freeze: the snapshot has exactly the frozen files, whatever happens before and after.

import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test } from '@jest/globals';
import { BackupNode, steps } from '../support/backup-node.ts';
import { run, until } from '../support/engine.ts';
import { richFiles } from '../support/volume-copies.ts';

let node: BackupNode;
beforeAll(async () => {
  node = await BackupNode.start();
});
afterEach(() => node.release());
afterAll(() => node?.stop());

const random = (file: string, bytes = 5_000): string => `head -c ${bytes} /dev/urandom >${file}`;
/** Large enough for placeholders, and old enough to get them: a first pass touches the files of the last two seconds. */
const settled = `${random('large', 9e6)}; sleep 2.5`;

/** Names, attributes and contents. */
const listing = String.raw`find . -mindepth 1 \( -type d -printf '%p %U:%G %m %T@\n' -o -printf '%p %y %U:%G %m %n %s %l %T@\n' \) | sort | cat -v
  find . -type f -exec cksum {} + | sort | cat -v
  python3 -c 'import os; print(sorted((p, k, os.getxattr(p, k)) for d, a, b in os.walk(".") for p in [d + "/" + f for f in a + b] if not os.path.islink(p) for k in os.listxattr(p)))'`;

const backUp = (name: string, ...flags: string[]): Promise<string> =>
  node.volume('backup', name, '--secret=restic', ...flags);

const onNode = async (script: string): Promise<void> =>
  expect(await run([...node.engine.enter, 'sh', '-ec', script])).toMatchObject({ code: 0 });

const stored = (name: string): Promise<string> => node.stored(name, listing);

test('the snapshot has the files of the freeze, whatever changes before and after it', async () => {
  node.cheapRepositories('busy');
  await node.serve(
    'busy',
    `${richFiles(true)}; mkdir -p a/deep b gone to-file empty
    for f in a/deep/x a/same b/same gone/x to-file/x to-dir kept stamped later deleted-later 'new
line' "$(printf 'caf\\351')"; do head -c 5000 /dev/urandom >"$f"; done; touch -r a/same b/same; ${settled}`,
  );
  const between = node.hold(steps.afterFirstPass);
  const result = backUp('busy');
  await between();
  // the directories change places, and two files in them have the same size and time
  await node.shell(
    'busy',
    `mv a t; mv b a; mv t b; rm -r gone to-file to-dir; mkdir to-dir; ${random('to-file')}; chmod 711 empty`,
  );
  const frozen = node.hold(steps.frozen);
  await frozen();
  await node.shell(
    'busy',
    `touch -r stamped /tmp/time$$; ${random('stamped')}; touch -r /tmp/time$$ stamped; rm /tmp/time$$
    mv b/deep deeper; ln kept linked; ${random('to-dir/-new')}; echo more >>"$(printf 'caf\\351')"`,
  );
  const expected = await node.shell('busy', listing);
  const thawed = node.hold(`! ${steps.frozen}`);
  await thawed();
  await node.shell(
    'busy',
    `${random('later')}; ${random('large', 100)}; rm -r deleted-later deeper; ${random('added')}; chmod 751 .`,
  );
  node.release();
  expect(await result).not.toContain('Warning');
  expect(await stored('busy')).toBe(expected);
  expect(
    await node.restic('busy', 'restic --no-cache snapshots --json --tag complete'),
  ).not.toContain(`root=999:70:${0o751}`);
  expect(await node.shell('busy', 'ls -A ../natswarm-scratch')).toBe('');

  await backUp('busy');
  expect(await stored('busy')).toBe(await node.shell('busy', listing));
});

test('the next backup reads no unchanged file', async () => {
  node.cheapRepositories('quiet');
  await node.serve('quiet', settled);
  for (const _ of [1, 2]) {
    await node.shell('quiet', random('log'));
    await backUp('quiet');
  }
  const snapshots = JSON.parse(
    await node.restic('quiet', 'restic --no-cache snapshots --json --tag first-pass'),
  ) as readonly object[];
  expect(snapshots.at(-1)).toMatchObject({ summary: { files_unmodified: 1, files_changed: 1 } });
  expect(await stored('quiet')).toBe(await node.shell('quiet', listing));
});

test('an unchanged file that the first pass lacks is copied', async () => {
  node.cheapRepositories('hidden');
  await node.serve('hidden', `mkdir dir; ${random('dir/file')}; ${settled}`);
  const listed = node.hold('case "$*" in *first-pass*) ;; *) false ;; esac');
  const result = backUp('hidden');
  await listed();
  await node.shell('hidden', 'mv dir ../away');
  const read = node.hold(steps.afterFirstPass);
  await read();
  await node.shell('hidden', 'mv ../away dir');
  node.release();
  expect(await result).not.toContain('Warning');
  expect(await stored('hidden')).toBe(await node.shell('hidden', listing));
});

const lastPass = `${steps.readingStage} && [ -e changed ]`;

/** Begins a backup that needs its stage, and holds it at a step after the freeze. */
async function heldAfterFreeze(name: string, step: string): Promise<{ result: Promise<string> }> {
  const read = node.hold(steps.afterFirstPass);
  const result = backUp(name);
  await read();
  await node.shell(name, random('changed'));
  await node.hold(step)();
  return { result };
}

test('only changed files take scratch space, and no file inherits a default ACL', async () => {
  const acl =
    '0200000001000700ffffffff02000500e803000004000500ffffffff10000500ffffffff20000500ffffffff';
  node.cheapRepositories('lean');
  await node.serve(
    'lean',
    `mkdir -p dir/sub; mkfifo dir/pipe; for f in dir/ü "$(printf 'dir/\\351\\240')"; do ${random('"$f"', 3e6)}; done
    python3 -c 'import os; os.setxattr("dir", "system.posix_acl_default", bytes.fromhex("${acl}")); os.setxattr("dir", "trusted.k", b"v")'; ${settled}`,
  );
  const { result } = await heldAfterFreeze('lean', lastPass);
  expect(
    Number.parseInt(await node.shell('lean', 'du -sk ../natswarm-scratch/*/stage'), 10),
  ).toBeLessThan(500);
  node.release();
  expect(await result).not.toContain('Warning');
  expect(await stored('lean')).toBe(await node.shell('lean', listing));
});

test.each([
  ['base', steps.readingStage],
  ['last', lastPass],
])('if the %s pass reads a placeholder, its snapshot is discarded', async (name, step) => {
  node.cheapRepositories(name);
  await node.serve(name, settled);
  const { result } = await heldAfterFreeze(name, step);
  await node.shell(name, 'touch ../natswarm-scratch/*/stage/tree/large');
  node.release();
  await expect(result).rejects.toThrow(/other files than those that were copied.*discarded/);
  expect(await node.snapshots(name)).toEqual([]);

  // the job's own retry, or that of an impatient user
  const outcomes = (): Promise<string> =>
    node.daemon.mustDocker(
      'service',
      'ps',
      '--no-trunc',
      '--format={{.CurrentState}} {{.Error}}',
      `${name}-backup`,
    );
  if (name === 'base')
    await until(async () => (await outcomes()).includes('Complete '), 90_000, 'the retry');
  expect(await (name === 'base' ? outcomes() : backUp(name))).toMatch(
    /wait for the repository.*other files/,
  );
  expect(await stored(name)).toBe(await node.shell(name, listing));
  const all = await node.restic(name, 'restic --no-cache snapshots --json');
  expect(new Set(all.match(/"run=.*?"/g)).size).toBe(1);
  expect(await backUp(name)).not.toContain('Warning');
});

test('a node needs neither rsync nor a recent cp', async () => {
  node.cheapRepositories('old');
  await node.serve('old', `${random('file')}; ln file link; ${settled}`);
  const layer = join(node.engine.dir, 'usr');
  // conda-forge's cp 8.31 is built without extended attributes. The device hides rsync
  await onNode(`mount -m -t tmpfs layer ${layer}; mkdir ${layer}/bin; cd ${layer}/bin; mknod rsync c 0 0
    echo '#!/bin/sh
    for a; do shift; [ "$a" = --preserve=xattr ] || set -- "$@" "$a"; done; exec cp-8 "$@"' >cp
    chmod +x cp; cp "$(command -v cp-8)" .; mount -t overlay -o lowerdir=${layer}:/usr overlay /usr`);
  try {
    await onNode('cp --version | grep -q 8.31 && ! command -v rsync');
    const { result } = await heldAfterFreeze('old', lastPass);
    node.release();
    expect(await result).not.toContain('Warning');
    expect(await stored('old')).toBe(await node.shell('old', listing));
  } finally {
    await onNode(`umount --lazy /usr ${layer}`);
  }
});

test('without room, the backup reads the volume itself, and says so', async () => {
  node.cheapRepositories('full');
  await node.serve('full', settled);
  await node.denyScratch('full');
  expect(await backUp('full')).toMatch(/Warning: .*wait for the repository.*disk is nearly full/);
  expect(await stored('full')).toBe(await node.shell('full', listing));
});

test('a freeze that cannot fit is neither begun nor retried, and its first pass is kept', async () => {
  node.cheapRepositories('slow');
  await node.serve('slow', `echo good >table; ${settled}`);
  const container = await node.container('slow');
  await backUp('slow', '--keep=last=1');
  await node.shell('slow', 'echo newer >table');
  // every copy takes 3 s, and leaves another change
  const table = join(node.engine.dataRoot, 'volumes/slow/_data/table');
  node.hold(`${steps.copying} && [ "$1" = --mount ] && touch ${table} && sleep 3; false`);
  await expect(backUp('slow', '--max-downtime=2s')).rejects.toThrow(
    /would need a freeze of more than 2 s.*dump-tar.*live/,
  );
  expect(await node.frozenSeconds(container)).toHaveLength(1);
  const wanted = (): Promise<string> =>
    node.daemon.mustDocker('service', 'ps', '-q', '-f', 'desired-state=ready', 'slow-backup');
  const states = (): Promise<string> =>
    node.daemon.mustDocker('service', 'ps', '--format={{.DesiredState}}', 'slow-backup');
  await until(async () => (await states()).startsWith('Shutdown'), 10_000, 'the end of the run');
  expect(await wanted()).toBe('');
  node.release();

  expect(await node.snapshots('slow')).toHaveLength(1);
  const { ID = '', Inconsistent } = (await node.snapshots('slow', '--all')).at(-1) ?? {};
  expect(Inconsistent).toBe(true);
  expect(await node.restored('slow', 'cat table')).toBe('good');
  expect(await node.volume('restore', 'slow', '--overwrite', `--snapshot=${ID}`)).toContain(
    'may be inconsistent',
  );
  expect(await node.shell('slow', 'cat table')).toBe('newer');
});

test('the method live freezes nothing', async () => {
  node.cheapRepositories('uploads');
  await node.serve('uploads', random('photo'));
  await backUp('uploads', '--live');
  expect(await node.frozenSeconds(await node.container('uploads'))).toEqual([]);
  expect(await node.snapshots('uploads')).toMatchObject([{ Method: 'live' }]);
  expect(await stored('uploads')).toBe(await node.shell('uploads', listing));
});

test('with reflinks, a busy file needs no room for a copy', async () => {
  const dir = join(node.engine.dataRoot, 'volumes/cloned');
  const image = join(node.engine.dir, 'xfs');
  await onNode(`truncate -s 400M ${image}; mkfs.xfs -q ${image}; mount -m -o loop ${image} ${dir}`);
  try {
    await node.serve('cloned');
    await onNode(`yes | head -c 200M >${dir}/_data/db`);
    expect(await backUp('cloned')).not.toContain('Warning');
    expect(
      await node.restic('cloned', 'restic --no-cache dump --tag complete latest db | cksum'),
    ).toBe((await run(['sh', '-c', 'yes | head -c 200M | cksum'])).stdout.trim());
  } finally {
    await onNode(`umount --lazy ${dir}`);
  }
});

test('files with a device number of their own are stored, and mounts are omitted with a warning', async () => {
  node.cheapRepositories('layers');
  await node.serve('layers');
  const data = join(node.engine.dataRoot, 'volumes/layers/_data');
  const dir = join(node.engine.dir, 'layers');
  // the files of an overlay have the device number of their layer, and those of a btrfs subvolume have the subvolume's
  await onNode(`mkdir -p ${dir}/lower; cd ${dir}; mount -m -t tmpfs top top; mkdir top/upper top/work; echo old >lower/old
    mount -t overlay -o lowerdir=lower,upperdir=top/upper,workdir=top/work,xino=off overlay ${data}
    cd ${data}; echo new >new; mount -m -t tmpfs other other; echo foreign >other/file; ${settled}`);
  try {
    expect(await backUp('layers')).toMatch(/Warning: .*omits \S+\/other/);
    const files = await node.restic('layers', 'restic --no-cache -q ls --tag complete latest');
    expect(files.match(/^\/.*/gm)).toEqual(['/large', '/new', '/old', '/other']);
  } finally {
    await onNode(`umount --lazy ${data} ${dir}/top`);
  }
});

test.each([
  ['stop', 'case "$*" in *first-pass*) ;; *) false ;; esac'],
  ['live', 'case "$*" in *" backup "*) ;; *) false ;; esac'],
])(
  'a backup with the method %s does not count if its volume was replaced meanwhile',
  async (method, step) => {
    const name = `replaced-${method}`;
    const flags = ['--keep=last=1', `--${method}`];
    node.cheapRepositories(name);
    await node.serve(name, 'echo good >table');
    await backUp(name, ...flags);
    await node.daemon.mustDocker('service', 'scale', '--detach', `${name}=0`);
    const users = (): Promise<string> =>
      node.engine.mustDocker('ps', '-aq', `--filter=volume=${name}`);
    await until(async () => (await users()) === '', 30_000, 'the removal of the container');
    const held = node.hold(step);
    const result = backUp(name, ...flags);
    await held();
    await node.engine.mustDocker('volume', 'rm', name);
    await node.engine.mustDocker('volume', 'create', name);
    await node.shell(name, 'echo other >table');
    node.release();
    await expect(result).rejects.toThrow(`the backup of ${name} failed`);
    expect(await node.stored(name, 'cat table')).toBe('good');
  },
);
