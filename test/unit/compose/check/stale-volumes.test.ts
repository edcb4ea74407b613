import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from '@jest/globals';
import type { DirectoryVolume } from '../../../../compose/translate/portable-mounts.ts';
import type { Seed } from '../../../../compose/check/seed.ts';
import { checkSeeds } from '../../../../compose/check/stale-volumes.ts';
import { limits } from '../../../../domain/common/limits.ts';
import type { LocalVolume } from '../../../../domain/interface/operations/local-volume.ts';

const root = mkdtempSync(join(tmpdir(), 'natswarm-stale-'));
afterAll(() => rmSync(root, { recursive: true }));

const name = 'shop_dir-html';
const filled = [{ ID: name, Copies: [{ State: 'live' }] }] as unknown as LocalVolume[];
const committed =
  'git init -q; mkdir html; echo 1 >html/index; echo 2 >html/about; ln -s index html/link; git add .';

/** Runs a script in the project, deploys, runs another one, and deploys again. Resolves with the first deploy's seed. */
async function deployTwice(
  before: string,
  after: string,
  more: Partial<DirectoryVolume> = {},
): Promise<Seed | undefined> {
  const project = mkdtempSync(join(root, 'project-'));
  const volume = { name, dir: join(project, 'html'), subpaths: [] };
  execFileSync('sh', ['-ec', before], { cwd: project });
  const seed = (await checkSeeds({ survey: async () => [] }, [volume], project, [])).get(name);
  execFileSync('sh', ['-ec', after], { cwd: project });
  const survey = async () => [{ ID: name, Absent: false, ...(seed && { Seed: [...seed] }) }];
  await checkSeeds({ survey }, [{ ...volume, ...more }], project, filled);
  return seed;
}

test.each([
  ['an uncommitted edit', 'echo 3 >html/index', '(index)'],
  ['a staged edit', 'echo 3 >html/index; git add .', '(index)'],
  ['a new file', 'echo 3 >"html/-ä b"; git add .', '(-ä b)'],
  ['a deleted file', 'rm html/about', '(1 deleted file)'],
  ['a renamed file', 'git mv html/about html/team', '(team and 1 deleted file)'],
  ['another target of a link', 'ln -sf about html/link', '(link)'],
])('%s is refused', async (_, script, changes) => {
  await expect(deployTwice(committed, script)).rejects.toThrow(changes);
});

test.each<[string, string, Partial<DirectoryVolume>?]>([
  ['an untracked database', 'echo rows >html/app.db'],
  ['a new checkout', 'rm -r html; git checkout -q .'],
  ['other line endings', 'git config core.autocrlf true; rm -r html; git checkout -q .'],
  ['another mode', 'chmod +x html/index'],
  ['a change outside the directory', 'echo 1 >README; git add .'],
  ['a file that is no longer tracked', 'git rm -q --cached html/about; echo about >.gitignore'],
  ['a new .gitkeep', 'touch html/.gitkeep; git add .'],
  ['a copy without the repository', 'rm -rf .git; echo 3 >html/index'],
  ['a checkout without the directory', 'rm -r html'],
  ['a directory that is listed with none', 'echo 3 >html/index', { isExcluded: true }],
  ['an edit to a file that is sent as a config', 'echo 3 >html/index', { separate: ['index'] }],
])('%s causes no refusal', async (...[, script, more]) => {
  expect(await deployTwice(committed, script, more)).toHaveLength(3);
});

test('the refusal advises to stop tracking a file that the application writes', async () => {
  const edit = 'echo 3 >html/index';
  await expect(deployTwice(committed, edit)).rejects.toThrow('git rm --cached');
  await deployTwice(committed, `${edit}; git rm -q --cached -f html/index`);
});

test('files that were copied before their first commit count as changed only after an edit', async () => {
  const uncommitted = committed.replace('; git add .', '');
  await deployTwice(uncommitted, 'git add .');
  await expect(deployTwice(uncommitted, 'echo 3 >html/index; git add .')).rejects.toThrow(
    '(index)',
  );
});

test('files that are committed after the volume has started empty are refused', async () => {
  await expect(deployTwice('true', committed)).rejects.toThrow('(about, index and link)');
});

test('ignored files and projects outside a repository are not recorded', async () => {
  const ignored = `${committed}; echo key >.gitignore; echo secret >html/key`;
  expect(await deployTwice(ignored, 'true')).toHaveLength(3);
  expect(
    await deployTwice('mkdir html; echo 1 >html/index', committed.replace('mkdir', 'ls')),
  ).toBeUndefined();
});

test('the seed of a large directory is bounded, and still shows a change', async () => {
  const large = `${committed}; (cd html; seq ${limits.seedFilesMax} | xargs touch)`;
  expect(await deployTwice(`${large}; git add .`, 'true')).toHaveLength(1);
  await expect(deployTwice(`${large}; git add .`, 'echo 3 >html/7')).rejects.toThrow('some files');
});
