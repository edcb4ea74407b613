import type { Node } from '../../model/objects.ts';
import type { RestoreVolume } from '../../model/swarm-restore.ts';
import type { VolumeHome } from '../../model/volume-home.ts';
import { shellWord } from '../../common/shell.ts';
import { homesOf } from '../../store/homes.ts';
import type { View } from '../../store/view.ts';
import { isOrphanedVolume } from '../../orchestration/volume-placement/claims.ts';
import { isDirectory } from '../../orchestration/volume-placement/directories.ts';
import { latestTogether, restorable } from '../backups/snapshots.ts';
import { hasData, successorOf } from './jobs.ts';
import type { NewServer } from './node-map.ts';

export interface FoundSnapshot {
  readonly id: string;
  readonly at: number;
  readonly method: string;
  readonly history: string;
  readonly run: string | undefined;
  readonly bytes: number;
}

/** Returns the volumes whose data a swarm restore searches for in the backups. */
export const lostVolumes = (view: View): readonly VolumeHome[] =>
  [...view.list('home')]
    .filter((home) => homesOf(home).length > 0 && !isOrphanedVolume(view, home))
    // An excluded directory is backed up elsewhere, according to its label, and no task waits for it.
    .filter((home) => !(home.isExcluded && isDirectory(home.id)))
    .filter((home) => hasData(home) || home.lastBackupAt !== undefined)
    // A superseded record's snapshot must not overwrite a newer one of the same directory.
    .filter((home) => (successorOf(view, home)?.lastBackupAt ?? 0) <= (home.lastBackupAt ?? 0))
    .sort((a, b) => (a.id < b.id ? -1 : 1));

/** A volume's snapshots, or why its repository cannot be read. */
export type SnapshotListing =
  { readonly snapshots: readonly FoundSnapshot[] } | { readonly error: string };

function problemOf(home: VolumeHome, found: SnapshotListing): string {
  if ('error' in found) return `its repository cannot be read: ${found.error}`;
  if (homesOf(home).length > 1) return 'it was split over several nodes';
  if (found.snapshots.length > 0)
    return `its backup is a dump: get it with "natswarm volume restore NEW --source ${shellWord(home.id)} --to NODE"`;
  return home.isExcluded ? 'it was excluded from backups' : 'it has no backup';
}

/**
 * Chooses a snapshot and a server for each volume.
 * @param found each volume's snapshots, the oldest first, or why they are unknown
 */
export function restoreVolumes(
  view: View,
  map: ReadonlyMap<NewServer, readonly Node[]>,
  found: ReadonlyMap<string, SnapshotListing>,
): readonly RestoreVolume[] {
  const servers = [...map];
  const homes = lostVolumes(view);
  const chosen = latestTogether(
    homes.map((home) => {
      const own = found.get(home.id) ?? { snapshots: [] };
      if ('error' in own) return [];
      const copies = homesOf(home);
      // only the user knows which part of a split volume counts
      return copies.length > 1 ? [] : restorable(own.snapshots, copies[0]?.dataId);
    }),
  );
  return homes.map((home, i): RestoreVolume => {
    const nodeId = homesOf(home)[0]?.nodeId;
    // the node of a volume may have been removed before the backup
    const [server] =
      servers.find(([, nodes]) => nodes.some(({ id }) => id === nodeId)) ?? servers[0] ?? [];
    const place = { name: home.id, destination: server?.destination ?? '' };
    const { id, at = 0, bytes = 0 } = chosen[i] ?? {};
    return id === undefined
      ? { ...place, problem: problemOf(home, found.get(home.id) ?? { snapshots: [] }) }
      : { ...place, snapshot: { id, at, bytes } };
  });
}
