import type { Client } from '../../client/client.ts';
import { showStatus, showWarning } from '../../client/progress.ts';
import { bytes } from '../../dashboard/model/words.ts';
import { errorText } from '../../domain/common/errors.ts';
import type { RestoreVolume } from '../../domain/model/swarm-restore.ts';
import {
  hasTransferEnded,
  type LocalVolume,
} from '../../domain/interface/operations/local-volume.ts';
import {
  nestingLevels,
  volumeDisplayName,
} from '../../domain/orchestration/volume-placement/directories.ts';
import { changeVolume, pollUntilResult } from '../volume/follow.ts';

const reportEveryMs = 2_000;

export const isLost = ({ Copies }: LocalVolume): boolean => Copies.some(({ Lost }) => Lost);

/**
 * Restores the volumes that are still lost, and joins the transfers of an interrupted run. Resolves with the errors by volume.
 * A directory inside another one comes after that one, whose restore would displace it.
 * @param nodes The node IDs by SSH destination.
 */
export async function restoreData(
  client: Client,
  planned: readonly RestoreVolume[],
  nodes: ReadonlyMap<string, string>,
  overwrite: boolean | undefined,
): Promise<ReadonlyMap<string, string>> {
  const errors: (readonly [string, string])[] = [];
  for (const level of nestingLevels(planned))
    errors.push(...(await restoreAtOnce(client, level, nodes, overwrite)));
  return new Map(errors);
}

async function restoreAtOnce(
  client: Client,
  planned: readonly RestoreVolume[],
  nodes: ReadonlyMap<string, string>,
  overwrite: boolean | undefined,
): Promise<ReadonlyMap<string, string>> {
  const errors = new Map<string, string>();
  const transfers = new Map<string, { readonly id: string; readonly total: number }>();
  const present = new Map(
    (await client.call('volume.list', {})).map((volume) => [volume.ID, volume]),
  );
  for (const { name, destination, snapshot } of planned) {
    const volume = present.get(name);
    if (snapshot === undefined || volume === undefined || !isLost(volume)) continue;
    const request = { id: name, node: nodes.get(destination), snapshot: snapshot.id, overwrite };
    try {
      const id = volume.Transfer?.ID ?? (await changeVolume(client, 'volume.restore', request));
      transfers.set(name, { id, total: snapshot.bytes });
      showStatus(
        `${volumeDisplayName(name)}: restoring ${bytes(snapshot.bytes)} on ${destination}`,
      );
    } catch (error) {
      errors.set(name, errorText(error));
    }
  }
  const reportedBytes = new Map<string, number>();
  let reportedAt = Date.now();
  const follow = (volumes: readonly LocalVolume[]): true | undefined => {
    const isDue = Date.now() - reportedAt >= reportEveryMs;
    if (isDue) reportedAt = Date.now();
    for (const [name, { id, total }] of transfers)
      try {
        const volume = volumes.find(({ ID }) => ID === name);
        if (volume === undefined) throw new Error('its record was removed');
        const copied = volume.Transfer?.CopiedBytes ?? 0;
        if (hasTransferEnded(volume, id)) {
          transfers.delete(name);
          showStatus(`${volumeDisplayName(name)}: restored`);
          if (volume.LastTransfer?.Warning)
            showWarning(`${volumeDisplayName(name)}: ${volume.LastTransfer.Warning}`);
        } else if (isDue && copied > (reportedBytes.get(name) ?? 0)) {
          reportedBytes.set(name, copied);
          showStatus(`${volumeDisplayName(name)}: ${bytes(copied)} of ${bytes(total)}`);
        }
      } catch (error) {
        transfers.delete(name);
        errors.set(name, errorText(error));
      }
    return transfers.size === 0 || undefined;
  };
  await pollUntilResult(() => client.call('volume.list', {}), follow);
  return errors;
}
