import { mkdir } from 'node:fs/promises';
import type { JobResult, JobRun } from '../../actors/agent/ports/storage.ts';
import type { VolumeJob } from '../../bus/storage-bodies.ts';
import { isDataId } from '../../domain/spec/labels/volume.ts';
import { ArchiveMatcher } from '../../domain/volumes/transfers/archive-layout.ts';
import { volumeDisplayName } from '../../domain/orchestration/volume-placement/directories.ts';
import {
  chooseSnapshot,
  completeSnapshots,
  hasTag,
  listedSnapshots,
  type Snapshot,
  snapshotTags,
  tagOf,
} from '../../domain/volumes/backups/snapshots.ts';
import type { EngineVolume } from '../../engine/docker-volumes.ts';
import { extractInto, gunzipped } from './archive.ts';
import { requireSpace } from './engine-volumes.ts';
import { notePath, writeNote, isEmptyDir } from '../../engine/volume-notes.ts';
import { arrange, eachFile, type Layout, layoutIn, layoutOf, setOwner } from './layout.ts';
import { withPrograms, writeTo } from './programs.ts';
import { Repository } from './restic.ts';
import { newScratch, removeTree } from './scratch.ts';

/** The parameters of one restore attempt. */
export interface Restore extends JobRun {
  readonly job: Extract<VolumeJob, { do: 'restore' }>;
  /** The volume that is to be replaced, and its directory if it exists. */
  readonly volume: string;
  readonly presentDir: string | undefined;
  readonly spare: EngineVolume;
  /** Whether restic and tar get `CAP_SYS_ADMIN`, which they need to set extended attributes such as `trusted.*`. */
  readonly hasProtectedAttributes: boolean;
}

const atRoot: Layout = { from: '', into: '', top: '', owners: [] };

/** Restores a snapshot into an empty spare: the volume that receives the data before it is exchanged with the target. */
export async function restoreSnapshot(restore: Restore): Promise<JobResult> {
  const { job, volume, spare, scope } = restore;
  const repository = new Repository(job.settings, job.source);
  const stored = await repository.open(scope);
  // The first pass of a failed backup is restored only if the user names it with `--snapshot`.
  const snapshots = job.snapshot ? listedSnapshots(stored) : completeSnapshots(stored);
  const snapshot = chooseSnapshot(
    snapshots,
    volumeDisplayName(job.source),
    job.snapshot,
    job.dataId,
  );
  // `dump` is a command's output, stored as one file. `dump-tar` is a command's tar archive of the volume. Other methods store the files.
  const method = tagOf(snapshot, 'method');
  if (method === 'dump' && volume === job.source)
    throw new Error(
      `the backup is a dump, which cannot replace the volume's files: restore it to another volume with --source ${job.source}`,
    );
  await requireSpace(spare.Mountpoint, Number(tagOf(snapshot, 'size') ?? 0));
  let result: JobResult = {};
  if (method === 'dump-tar') result = await restoreArchive(repository, snapshot, restore);
  else if (hasTag(snapshot, snapshotTags.empty)) result = emptySnapshotWarning(snapshots);
  else await restoreFiles(repository, snapshot, restore);
  const isFile = hasTag(snapshot, snapshotTags.singleFile);
  // The backup of a single bind-mounted file is marked as such for the exchange. A directory gets its recorded owner and mode.
  await (isFile
    ? writeNote(spare, 'file', 'true')
    : setOwner(spare.Mountpoint, tagOf(snapshot, 'root')));
  if (snapshot.isInconsistent)
    result = {
      warning:
        'the snapshot is the first pass of a failed backup, so its files may be inconsistent with each other. Check the data',
    };
  // The data ID identifies a volume's contents, and `history` is the data ID of the backed-up volume. Restored files inherit that ID,
  // in a note (a small value stored beside the files). A plain dump gets no data ID, because a dump is not the volume's data.
  if (method !== 'dump' && isDataId(snapshot.history))
    await writeNote(spare, 'id', snapshot.history);
  return result;
}

async function restoreFiles(
  repository: Repository,
  { id }: Snapshot,
  restore: Restore,
): Promise<void> {
  const { spare, hasProtectedAttributes } = restore;
  const cache = (repository.cache = await newScratch(spare));
  try {
    await repository.restore(id, spare.Mountpoint, restore, hasProtectedAttributes);
  } finally {
    if (cache) await removeTree(cache);
  }
}

/** Returns the warning for a restored empty snapshot. It names the latest snapshot with data, if there is one. */
function emptySnapshotWarning(snapshots: readonly Snapshot[]): JobResult {
  const { id } = snapshots.findLast((one) => !hasTag(one, snapshotTags.empty)) ?? {};
  return id
    ? {
        warning: `the snapshot is of an empty volume. The latest one with data is --snapshot ${id.slice(0, 8)}`,
      }
    : {};
}

/**
 * Extracts the tar archive of a `dump-tar` backup, and moves its files into the spare according to the layout, which records the
 * volume's directory that the files belong in. Without a known layout, the files go to the root, and the result has a warning.
 */
async function restoreArchive(
  repository: Repository,
  snapshot: Snapshot,
  { spare, presentDir, scope, onProgress, hasProtectedAttributes }: Restore,
): Promise<JobResult> {
  const extracted = notePath(spare, 'extracted');
  await mkdir(extracted);
  await withPrograms(scope, async (own) => {
    const restic = repository.dump(snapshot.id, own);
    const tar = extractInto(extracted, own, hasProtectedAttributes);
    let bytes = 0;
    // Version 60a07b41 stored archives without decompressing them.
    for await (const data of gunzipped(restic.stdout)) {
      await writeTo(tar.stdin, data).catch(() => tar.done);
      onProgress((bytes += data.length));
    }
    await restic.done;
    tar.stdin.end();
    await tar.done;
  });
  const layout = layoutIn(snapshot) ?? (await guessLayout(extracted, presentDir, scope));
  await arrange(extracted, spare.Mountpoint, layout ?? atRoot);
  const warning =
    'the snapshot does not record where its files belong, so they are at the root of the volume. If the service keeps its data in a subdirectory, move them there';
  return layout ? {} : { warning };
}

/** Infers the layout of a snapshot of version 60a07b41, which recorded none, by comparing the archive with the files that it replaces. */
async function guessLayout(
  extracted: string,
  presentDir: string | undefined,
  scope: AbortSignal,
): Promise<Layout | undefined> {
  if (presentDir === undefined || (await isEmptyDir(presentDir))) return undefined;
  const matcher = new ArchiveMatcher();
  await eachFile(extracted, scope, (file) => matcher.addArchived(file, true));
  await eachFile(presentDir, scope, (file) => matcher.addPresent(file));
  const match = matcher.result();
  return 'error' in match ? undefined : layoutOf(match.root, presentDir);
}
