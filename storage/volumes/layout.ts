import { chmod, chown, mkdir, realpath, rename, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import * as v from 'valibot';
import type {
  ArchiveMatcher,
  ArchiveRoot,
  FileEntry,
} from '../../domain/volumes/transfers/archive-layout.ts';
import { type StoredSnapshot, tagOf } from '../../domain/volumes/backups/snapshots.ts';
import { launch, type Launched } from './programs.ts';

/**
 * A layout records where the files of a tar dump belong in the volume, and who owns the directories above them. It is stored in the
 * snapshot's tags.
 */

const pathSchema = v.pipe(
  v.string(),
  v.check((text) => !text.split('/').includes('..')),
);
/**
 * The archive's directory `from` belongs at the volume's directory `into`; '' is the root. `top` is the volume's directory that has all of
 * the archive's files. `owners` has the `uid:gid:mode` of each directory down to `top`, because the archive may lack them.
 */
const layoutSchema = v.object({
  from: pathSchema,
  into: pathSchema,
  top: pathSchema,
  owners: v.array(v.string()),
});
export type Layout = v.InferOutput<typeof layoutSchema>;

/** Returns a directory's owner and permissions as `uid:gid:mode`. */
export async function ownerOf(dir: string): Promise<string> {
  const { uid, gid, mode } = await stat(dir);
  return `${uid}:${gid}:${mode & 0o7777}`;
}

/** Applies a `uid:gid:mode` from `ownerOf` to a directory. The default is root with mode 755. */
export async function setOwner(dir: string, owner = ''): Promise<void> {
  const [uid = 0, gid = 0, mode = 0o755] = owner ? owner.split(':').map(Number) : [];
  await chown(dir, uid, gid);
  await chmod(dir, mode);
}

/** Returns a relative path and its ancestors, outermost first: `a` and `a/b` for `a/b`. */
const dirsDownTo = (relative: string): readonly string[] =>
  relative === '' ? [] : relative.split('/').map((_, i, parts) => parts.slice(0, i + 1).join('/'));

/** Completes an archive's position in the volume (`root`) to a layout, by reading the current owners of the directories down to `top`. */
export const layoutOf = async (root: ArchiveRoot, volumeDir: string): Promise<Layout> => ({
  ...root,
  owners: await Promise.all(dirsDownTo(root.top).map((dir) => ownerOf(join(volumeDir, dir)))),
});

/** Returns the snapshot tag for a layout. It is base64-encoded, because tags cannot contain commas. */
export const layoutTag = (layout: Layout): string =>
  `layout=${Buffer.from(JSON.stringify(layout)).toString('base64url')}`;

/** Decodes the layout in a snapshot's tags. Returns undefined if the snapshot has no layout tag. */
export function layoutIn(snapshot: StoredSnapshot): Layout | undefined {
  const text = tagOf(snapshot, 'layout');
  return text
    ? v.parse(layoutSchema, JSON.parse(Buffer.from(text, 'base64url').toString()))
    : undefined;
}

/** Joins a path to `dir`. Rejects if it leads through a symbolic link, because a link in the archive could point outside of it. */
async function joinWithoutLinks(dir: string, relative: string): Promise<string> {
  const joined = join(await realpath(dir), relative);
  if ((await realpath(joined)) !== joined) throw new Error('the root of the archive is a link');
  return joined;
}

/** Moves an extracted archive to its place in the empty directory `dir`. */
export async function arrange(
  extracted: string,
  dir: string,
  { from, into, top, owners }: Layout,
): Promise<void> {
  await mkdir(join(dir, into), { recursive: true });
  await rename(await joinWithoutLinks(extracted, from), join(dir, into));
  for (const [i, one] of dirsDownTo(top).entries())
    await setOwner(await joinWithoutLinks(dir, one), owners[i]);
}

/** Calls `take` for each regular file below `cwd`, without entering other file systems. */
export async function eachFile(
  cwd: string,
  scope: AbortSignal,
  take: (file: FileEntry) => void,
): Promise<void> {
  // Exit code 1 is tolerated, because files may vanish while find runs.
  const find = launch(['find', '.', '-xdev', '-type', 'f', '-printf', String.raw`%s %Ts %P\n`], {
    cwd,
    scope,
    tolerated: 1,
  });
  for await (const line of createInterface({ input: find.stdout })) {
    const [, size, time, name] = /^(\d+) (-?\d+) (.+)$/.exec(line) ?? [];
    if (name) take({ path: name, size: Number(size), modifiedAt: Number(time) });
  }
  await find.done;
}

/** Passes the output of `listArchive` to the matcher. */
export async function readListing(
  { stdout, done }: Launched,
  matcher: ArchiveMatcher,
): Promise<void> {
  for await (const line of createInterface({ input: stdout })) {
    // A line of tar's verbose listing looks like `-rw-r--r-- 0/0 123 2024-01-31 12:00:00 name`. Its first character is the type.
    const [, type, size, day, time, name] =
      /^(\S)\S{9,} +\S+ +([\d,]+) (\S+) ([\d:]+)(?![\d:])\S* +((?! ).+| )$/.exec(line) ?? [];
    if (name === undefined || type === 'd') continue;
    const isFile = type === '-';
    const entry = {
      path: isFile ? name : name.replace(/ (->|link to) .*/, ''),
      size: Number(size),
      modifiedAt: Date.parse(`${day}T${time}Z`) / 1_000,
    };
    matcher.addArchived(entry, isFile);
  }
  await done;
}
