import type { Client } from '../../client/client.ts';
import { progress } from '../../client/progress.ts';
import { errorText } from '../../domain/common/errors.ts';
import type {
  LocalVolume,
  LocalVolumeCopy,
} from '../../domain/interface/operations/local-volume.ts';
import { shellWord } from '../../domain/common/shell.ts';
import { volumeDisplayName } from '../../domain/orchestration/volume-placement/directories.ts';
import { connectedGroups } from '../../domain/orchestration/volume-placement/mounts.ts';
import { sizeText } from '../../domain/orchestration/volume-placement/overwrite.ts';
import { latestTogether, restorable } from '../../domain/volumes/backups/snapshots.ts';
import { HttpError } from '../../lib/http-error.ts';
import { isAbsentRepository } from '../../storage/volumes/restic.ts';
import { restoreImages } from '../../workflows/recovery/images.ts';
import { changeVolume, followTransfer, liveCopies } from '../../workflows/volume/follow.ts';
import { rankTargetNodes } from '../../workflows/volume/move.ts';
import { showSnapshot, snapshotText } from './incoming.ts';
import type { VolumeOptions } from './options.ts';

/**
 * Runs `natswarm volume restore --from NODE`: restores a lost node's volumes from their backups. The volumes of one service go to the
 * same node. A second run continues where the first stopped. The steps are:
 * 1. Find the volumes whose home is the node. Refuse without `--overwrite` if the node is up and still has data.
 * 2. Restore the images, if recovery has backed them up.
 * 3. Restore the volumes group by group. A failure does not stop the others, and all failures are thrown together at the end.
 */
export async function restoreNode(
  client: Client,
  from: string,
  options: VolumeOptions,
): Promise<string> {
  // A home is the copy that holds a volume's data. Its state is `live`, `missing` if the data is gone from the node, or `abandoned` if the
  // volume's tasks have continued on another node.
  const isHomeOnNode = ({ NodeID, Hostname, State }: LocalVolumeCopy): boolean =>
    [NodeID, Hostname].includes(from) && ['live', 'missing', 'abandoned'].includes(State);
  const allVolumes = await client.call('volume.list', {});
  const volumesOfNode = allVolumes.filter(
    ({ Orphaned, Copies }) => !Orphaned && Copies.some(isHomeOnNode),
  );
  const volumes = new Map(volumesOfNode.map((volume) => [volume.ID, volume]));
  const copies = [...volumes.values()].flatMap(({ Copies }) => Copies.filter(isHomeOnNode));
  // Rejects if there is no such node.
  if (volumes.size === 0) await client.get(`/nodes/${encodeURIComponent(from)}`);
  const isUpWithData = copies.some(({ Available, State }) => Available && State === 'live');
  if (isUpWithData && !options.overwrite) {
    // Shows what a restore would replace, and with which snapshot.
    for (const { ID, Copies } of volumes.values()) {
      for (const { Size, State } of Copies.filter(isHomeOnNode))
        progress(
          `Volume ${volumeDisplayName(ID)} on ${from}: ${sizeText(Size)}, currently ${State}`,
        );
      await showSnapshot(client, ID, options);
    }
    throw new Error(
      `node ${from} is up. Keep its data with "natswarm volume move --from ${shellWord(from)}", or replace it with --overwrite`,
    );
  }
  const failures: string[] = [];
  const { Enabled } = await client.call('recovery.status', {}).catch(() => ({ Enabled: false }));
  // With recovery enabled, the images are backed up too. They are restored first, and a failure does not stop the volumes' restore.
  if (Enabled)
    await restoreImages(client).catch((error: unknown) => failures.push(errorText(error)));
  // Volumes that share a service or a backup job form a group, which is restored to one node.
  const usersOf = (name: string): readonly string[] => {
    const { Copies = [], BackupJob = [] } = volumes.get(name) ?? {};
    return [BackupJob, ...Copies.map(({ Users }) => Users)].flat();
  };
  for (const names of connectedGroups([...volumes.keys()], usersOf)) {
    const group = names.flatMap((name) => volumes.get(name) ?? []);
    const targets = options.to
      ? [options.to]
      : await rankTargetNodes(client, copies[0]?.NodeID, group);
    failures.push(...(await restoreGroup(client, group, targets, options)));
  }
  if (failures.length > 0) throw new Error(failures.join('\n'));
  return volumes.size === 0
    ? `Node ${from} is the home of no volume.`
    : `Restored all volumes of ${from}.`;
}

/** Restores a group of volumes onto one node, and resolves with a message for each volume that failed. */
async function restoreGroup(
  client: Client,
  group: readonly LocalVolume[],
  candidates: readonly string[],
  { secret, overwrite }: VolumeOptions,
): Promise<readonly string[]> {
  const failures: string[] = [];
  const noteFailure = ({ ID }: LocalVolume, error: unknown): void => {
    failures.push(`${volumeDisplayName(ID)} was not restored: ${errorText(error)}`);
  };
  const snapshotsByVolume = await Promise.all(
    group.map((volume) =>
      snapshotsOf(client, volume, secret).catch((error: unknown) => {
        noteFailure(volume, error);
        return [];
      }),
    ),
  );
  let targets = candidates;
  // Volumes that are backed up together get snapshots of the same run, so that their data is consistent.
  for (const [i, snapshot] of latestTogether(snapshotsByVolume).entries()) {
    const volume = group[i] as LocalVolume;
    if (snapshot === undefined) continue;
    try {
      const request = { id: volume.ID, snapshot: snapshot.ID, secret, overwrite };
      const name = volumeDisplayName(volume.ID);
      const transferId = await beginRestore(client, volume, request, targets);
      const [home] = liveCopies(await followTransfer(client, name, transferId));
      // The rest of the group must follow to the same node.
      targets = [home?.NodeID ?? ''];
      const time = snapshot.Time.slice(0, 19).replace('T', ' ');
      process.stdout.write(`Restored ${name} on ${home?.Hostname}, as of ${time} UTC.\n`);
    } catch (error) {
      // The swarm may have refused to overwrite data. The snapshot's size and age help the user to decide on `--overwrite`.
      if (!overwrite) progress(snapshotText(volume.ID, snapshot));
      noteFailure(volume, error);
    }
  }
  return failures;
}

/**
 * Returns a volume's restorable snapshots, and rejects if there are none. If the volume's tasks have continued on another node, their new
 * data is in the current backup history. The snapshots of the lost data are then taken from an earlier history.
 */
async function snapshotsOf(
  client: Client,
  { ID, Copies }: LocalVolume,
  secret: string | undefined,
) {
  const listed = await client
    .call('volume.snapshots', { id: ID, secret })
    .catch((error: unknown) => {
      if (!isAbsentRepository(error)) throw error;
      return [];
    });
  const isAbandoned = Copies.some(({ State }) => State === 'abandoned');
  const snapshots = restorable(
    listed.map((one) => ({
      ...one,
      method: one.Method,
      history: one.Current ? 'current' : 'earlier',
      run: one.Run,
    })),
    isAbandoned ? 'earlier' : 'current',
  );
  if (snapshots.length > 0) return snapshots;
  throw new Error(
    listed.length > 0
      ? `its backup is a dump. Get it with "natswarm volume restore NEW --source ${shellWord(ID)} --to NODE", and load it after "natswarm volume release ${shellWord(volumeDisplayName(ID))}"`
      : `it has no backup. Start empty with "natswarm volume release ${shellWord(volumeDisplayName(ID))}"`,
  );
}

/** Starts a restore on the first target that the swarm accepts, or rejoins an interrupted command's restore. Returns the transfer ID. */
async function beginRestore(
  client: Client,
  volume: LocalVolume,
  request: { readonly id: string },
  [node, ...fallbackNodes]: readonly string[],
): Promise<string> {
  if (volume.Transfer?.Kind === 'restore') return volume.Transfer.ID;
  if (node === undefined) throw new Error('no other node is active');
  return changeVolume(client, 'volume.restore', { ...request, node }).catch((error: unknown) => {
    const isRefusal = error instanceof HttpError && error.status < 500;
    if (!isRefusal || fallbackNodes.length === 0) throw error;
    return beginRestore(client, volume, request, fallbackNodes);
  });
}
