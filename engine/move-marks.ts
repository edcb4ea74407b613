import { open } from 'node:fs/promises';
import { dirname } from 'node:path';
import * as v from 'valibot';
import { EngineError } from '../actors/agent/ports/executor.ts';
import { moveMark } from '../domain/model/move-mark.ts';
import type { Task } from '../domain/model/objects.ts';
import type { MoveMark } from '../domain/model/volume-home.ts';
import { isUnknownMove, outdatedText } from '../domain/orchestration/volume-placement/marks.ts';
import { type EngineVolume, findVolume } from './docker-volumes.ts';
import type { EngineClient } from './engine-client.ts';
import { notePath, readNote, writeNote } from './volume-notes.ts';

/*
 * Reads and writes move marks. When a volume is moved to another node, the copy that stays behind gets a mark, so that no task starts on
 * its outdated data (domain/orchestration/volume-placement/marks.ts).
 *
 * Marks are stored in notes, which are small pieces of metadata beside the volume's data (volume-notes.ts). The note `sent` has the time
 * at which a move last transferred the files. The note `moved` has the mark and a copy of `sent`, and counts only while both agree.
 * `sent` is removed when other files replace the volume's, even by a 0.7 node, which knows no marks.
 */

const note = v.pipe(v.string(), v.parseJson(), v.object({ mark: moveMark, sent: v.string() }));

/** Reads a volume's mark. Resolves with undefined if it has none, or one that is damaged or belongs to earlier files. */
export async function readMark(volume: EngineVolume): Promise<MoveMark | undefined> {
  // A note that cannot be read is no reason to stop a task.
  const text = await readNote(volume, 'moved').catch(() => undefined);
  const { success, output } = v.safeParse(note, text);
  return success && output.sent === (await readNote(volume, 'sent')) ? output.mark : undefined;
}

/** Writes a volume's mark. Resolves with false, and writes nothing, if no move has transferred the volume's current files. */
export async function writeMark(volume: EngineVolume, mark: MoveMark): Promise<boolean> {
  const sent = await readNote(volume, 'sent');
  if (sent === undefined) return false;
  await writeNote(volume, 'moved', JSON.stringify({ mark, sent }));
  // The mark is needed after a power cut, which may also be what destroys the manager.
  const directory = await open(dirname(notePath(volume, 'moved')));
  await directory.sync().finally(() => directory.close());
  return true;
}

export const removeMark = (volume: EngineVolume): Promise<void> =>
  writeNote(volume, 'moved', undefined);

/** Rejects if the task is pinned to an outdated copy. Its leader may have placed it before this node had reported the mark. */
export async function requireUnmarked(
  engine: Pick<EngineClient, 'docker'>,
  { localVolumes = [] }: Task,
): Promise<void> {
  for (const { name, movedAt } of localVolumes) {
    // `movedAt` is the time of the last move that the leader knows of. Only tasks that are pinned to this node's copy have it.
    const volume = movedAt === undefined ? undefined : await findVolume(engine, name);
    const mark = volume && (await readMark(volume));
    if (isUnknownMove(mark, movedAt)) throw new EngineError(outdatedText(name, mark), false);
  }
}
