import { createHash } from 'node:crypto';
import { existsSync, lstatSync, readlinkSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { runProcess } from '../../lib/process.ts';

/** Git's object ID for the content of each file, by its relative path. Unlike the bytes, it does not depend on a checkout's line endings. */
export type FileIds = ReadonlyMap<string, string>;

/** Keeps a command line short enough for any system. */
const pathsPerCommand = 100;

async function git(dir: string, args: readonly string[], separator = '\0'): Promise<string[]> {
  const { code, stdout, stderr } = await runProcess(['git', '-C', dir, ...args]);
  if (code !== 0) throw new Error(`git has failed in ${dir}: ${stderr}`);
  return stdout.split(separator).filter(Boolean);
}

/** Lists the untracked files below a directory. Rejects without Git, or outside a repository. */
export const untrackedPaths = (dir: string, which: 'all' | 'unignored'): Promise<string[]> =>
  git(dir, ['ls-files', '-z', '--others', ...(which === 'all' ? [] : ['--exclude-standard'])]);

/** Reads the tracked files below a directory, with their uncommitted changes. Rejects without Git, or outside a repository. */
export async function trackedFiles(dir: string): Promise<FileIds> {
  const files = new Map<string, string>();
  // Each entry is "MODE ID STAGE<tab>PATH".
  for (const entry of await git(dir, ['ls-files', '-z', '--stage']))
    files.set(entry.slice(entry.indexOf('\t') + 1), entry.split(' ')[1] ?? '');
  const modified = await git(dir, ['ls-files', '-z', '--modified']);
  for (const path of modified)
    if (!lstatSync(join(dir, path), { throwIfNoEntry: false })) files.delete(path);
  return new Map([...files, ...(await presentIds(dir, modified))]);
}

/** Computes the IDs that these files would get in a commit. Leaves out what is neither a file nor a symbolic link. */
export async function presentIds(dir: string, paths: readonly string[]): Promise<FileIds> {
  const ids = new Map<string, string>();
  const files: string[] = [];
  for (const path of paths) {
    const stats = lstatSync(join(dir, path), { throwIfNoEntry: false });
    if (stats?.isFile()) files.push(path);
    // `git hash-object` would follow the link.
    if (stats?.isSymbolicLink()) ids.set(path, blobId(readlinkSync(join(dir, path))));
  }
  for (let at = 0; at < files.length; at += pathsPerCommand) {
    const batch = files.slice(at, at + pathsPerCommand);
    const found = await git(dir, ['hash-object', '--', ...batch], '\n');
    for (const [i, path] of batch.entries()) ids.set(path, found[i] ?? '');
  }
  return ids;
}

/** Reports whether the file matches the checked-out commit. Rejects if the commit lacks it, without Git, or outside a repository. */
export async function isCommitted(path: string): Promise<boolean> {
  const [dir, name] = [dirname(path), basename(path)];
  const [committed] = await git(dir, ['rev-parse', '--verify', `HEAD:./${name}`], '\n');
  return (await presentIds(dir, [name])).get(name) === committed;
}

/** Reports whether the directory is in a clone that cannot be read: Git is missing, or refuses it, as when another user owns it. */
export const isInUnreadableClone = async (dir: string): Promise<boolean> =>
  isInClone(dir) &&
  git(dir, ['rev-parse', '--git-dir']).then(
    () => false,
    () => true,
  );

const isInClone = (dir: string): boolean =>
  existsSync(join(dir, '.git')) || (dirname(dir) !== dir && isInClone(dirname(dir)));

const blobId = (text: string): string =>
  createHash('sha1')
    .update(`blob ${Buffer.byteLength(text)}\0${text}`)
    .digest('hex');
