import { randomBytes } from 'node:crypto';
import { readlink, rename, rm, symlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { isDataId } from '../../domain/spec/volume-labels.ts';
import type { EngineVolume } from '../../engine/docker-volumes.ts';

/*
 * Notes in a volume's directory, beside `_data`: containers do not see them, and the engine deletes them with the volume. Each is the
 * target of a symbolic link, which is written atomically and needs no free block.
 */

export const besideData = ({ Mountpoint }: EngineVolume, name: string): string =>
  join(dirname(Mountpoint), `natswarm-${name}`);

const codeOf = (error: unknown): unknown => (error as NodeJS.ErrnoException).code;

export const readNote = (volume: EngineVolume, name: string): Promise<string | undefined> =>
  readlink(besideData(volume, name)).catch((error: unknown) => {
    if (codeOf(error) !== 'ENOENT') throw error;
    return undefined;
  });

/** @param text undefined removes the note */
export async function writeNote(
  volume: EngineVolume,
  name: string,
  text: string | undefined,
): Promise<void> {
  const path = besideData(volume, name);
  if (text === undefined) return rm(path, { force: true });
  await rm(`${path}.new`, { force: true });
  await symlink(text, `${path}.new`);
  await rename(`${path}.new`, path);
}

export const newDataId = (): string => randomBytes(8).toString('hex');

/** Gives the volume an identity if it has none. Undefined if the daemon cannot see the engine's directory. */
export async function dataIdOf(volume: EngineVolume): Promise<string | undefined> {
  const known = await readNote(volume, 'id');
  if (known !== undefined) return isDataId(known) ? known : undefined;
  await symlink(newDataId(), besideData(volume, 'id')).catch((error: unknown) => {
    if (codeOf(error) !== 'EEXIST' && codeOf(error) !== 'ENOENT') throw error;
  });
  return readNote(volume, 'id');
}
