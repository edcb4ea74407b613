import { existsSync, mkdirSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { FileJournal } from '../../bus/journal/journal.ts';
import type { Checkpoint } from '../../bus/ports.ts';
import { limits } from '../../domain/common/limits.ts';
import type { NodeFiles } from './node-files.ts';

/*
 * Manages a manager's data directories. Each generation (one state log) has nats-server's store and the manager's journal.
 * Data that is no longer valid but must not be deleted is archived ("set aside") under `aside/`.
 */

const folders = ['store', 'journal'] as const;
type Folder = (typeof folders)[number];

/** Returns a generation's journal: the current one or, given `archiveName`, an archived one. */
export const journalOf = (
  files: NodeFiles,
  generation: number,
  archiveName?: string,
): FileJournal =>
  new FileJournal({
    dir:
      archiveName === undefined
        ? files.path('journal', String(generation))
        : files.path('aside', archiveName, 'journal'),
    key: Buffer.from(files.mustKeys().dataKey, 'hex'),
    generation,
  });

/** Starts a generation's journal from a checkpoint, after removing the leftovers of an interrupted attempt. */
export async function beginJournal(
  files: NodeFiles,
  generation: number,
  checkpoint: Checkpoint,
): Promise<void> {
  rmSync(files.path('journal', String(generation)), { recursive: true, force: true });
  const journal = journalOf(files, generation);
  await journal.load();
  await journal.checkpoint(checkpoint);
  await journal.close();
}

/** Starts a new generation from a checkpoint. It removes the leftovers of an attempt that was interrupted before any write. */
export async function beginGeneration(
  files: NodeFiles,
  generation: number,
  checkpoint: Checkpoint,
): Promise<void> {
  for (const folder of folders)
    rmSync(files.path(folder, String(generation)), { recursive: true, force: true });
  await beginJournal(files, generation, checkpoint);
}

/** Removes this manager's copy of a generation's log: its server begins again, under another name. */
export const forgetStore = (files: NodeFiles, generation: number): void =>
  rmSync(files.path('store', String(generation)), { recursive: true, force: true });

/** Removes this manager's data of all generations except `current`. */
export function forgetOtherGenerations(files: NodeFiles, current: number): void {
  for (const folder of folders)
    for (const name of namesIn(files.path(folder)))
      if (name !== String(current))
        rmSync(files.path(folder, name), { recursive: true, force: true });
}

/** Returns the names of the archived states, oldest first. */
export const archivedStateNames = (files: NodeFiles): readonly string[] =>
  [...namesIn(files.path('aside'))].sort();

/** Archives a generation's data, but throws if too many states are archived already, because none is ever removed automatically. */
export function archiveStateWithinLimit(
  files: NodeFiles,
  generation: number,
  nowMs: number,
  parts: readonly Folder[],
): string {
  const { length } = archivedStateNames(files);
  if (length >= limits.archivedStatesMax)
    throw new Error(
      `the state on this manager’s disk must be set aside, and ${files.path('aside')} has ${length} states already: remove those that you no longer need`,
    );
  return archiveGeneration(files, generation, nowMs, parts);
}

/** Moves an unused generation's data to `aside/`, and returns its new path relative to the state directory. */
export function archiveGeneration(
  files: NodeFiles,
  generation: number,
  nowMs: number,
  parts: readonly Folder[] = folders,
): string {
  const archiveName = `${generation}-${new Date(nowMs).toISOString().replaceAll(':', '')}`;
  for (const folder of parts) {
    if (!namesIn(files.path(folder)).includes(String(generation))) continue;
    mkdirSync(files.path('aside', archiveName), { recursive: true, mode: 0o700 });
    renameSync(files.path(folder, String(generation)), files.path('aside', archiveName, folder));
  }
  return `aside/${archiveName}`;
}

const namesIn = (dir: string): readonly string[] => (existsSync(dir) ? readdirSync(dir) : []);
