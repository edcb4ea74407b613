import { randomBytes } from 'node:crypto';
import { opendir, readlink, rename, rm, stat, symlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { isDataId } from '../domain/spec/labels/volume.ts';
import { ifMissing } from '../lib/missing.ts';

/*
 * Notes are small pieces of metadata in a volume's directory, beside `_data`. Containers do not see them, and the engine deletes them with
 * the volume. Each is the target of a symbolic link, which is written atomically and needs no free block.
 */

type Mounted = { readonly Mountpoint: string; readonly Notes?: string };

export const notePath = ({ Mountpoint, Notes }: Mounted, name: string): string =>
  join(Notes ?? dirname(Mountpoint), `natswarm-${name}`);

const codeOf = (error: unknown): unknown => (error as NodeJS.ErrnoException).code;

export const readNote = (volume: Mounted, name: string): Promise<string | undefined> =>
  readlink(notePath(volume, name)).catch(ifMissing(undefined));

/** Writes a note atomically, or removes it if `text` is undefined. */
export async function writeNote(
  volume: Mounted,
  name: string,
  text: string | undefined,
): Promise<void> {
  const path = notePath(volume, name);
  if (text === undefined) return rm(path, { force: true });
  // a measurement and a starting task may write the same note
  const draft = `${path}.${newDataId()}`;
  await symlink(text, draft);
  await rename(draft, path);
}

export const newDataId = (): string => randomBytes(8).toString('hex');

/**
 * Resolves with the volume's data ID, and assigns one if it has none. The result is undefined if the daemon cannot see the engine's
 * directory.
 */
export async function dataIdOf(volume: Mounted): Promise<string | undefined> {
  const known = await readNote(volume, 'id');
  if (known !== undefined) return isDataId(known) ? known : undefined;
  await symlink(newDataId(), notePath(volume, 'id')).catch((error: unknown) => {
    if (codeOf(error) !== 'EEXIST' && codeOf(error) !== 'ENOENT') throw error;
  });
  return readNote(volume, 'id');
}

/** Reports whether a directory has no entries. The result for a file is false. */
export async function isEmptyDir(path: string): Promise<boolean> {
  if ((await stat(path)).isFile()) return false;
  // leaving the loop closes the directory
  for await (const _ of await opendir(path)) return false;
  return true;
}
