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

interface RunningTransfer {
  readonly id: string;
  readonly totalBytes: number;
  /** The progress that was last shown to the user. */
  shownBytes: number;
}

/** Reports whether a volume's data was on a lost node, and has not been restored yet. */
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

/** Starts the restores of these volumes, and waits until all have ended. Resolves with the errors by volume. */
async function restoreAtOnce(
  client: Client,
  planned: readonly RestoreVolume[],
  nodes: ReadonlyMap<string, string>,
  overwrite: boolean | undefined,
): Promise<ReadonlyMap<string, string>> {
  const errors = new Map<string, string>();
  const transfers = new Map<string, RunningTransfer>();
  const present = new Map(
    (await client.call('volume.list', {})).map((volume) => [volume.ID, volume]),
  );
  for (const { name, destination, snapshot } of planned) {
    const volume = present.get(name);
    if (snapshot === undefined || volume === undefined || !isLost(volume)) continue;
    const request = { id: name, node: nodes.get(destination), snapshot: snapshot.id, overwrite };
    try {
      const id = volume.Transfer?.ID ?? (await changeVolume(client, 'volume.restore', request));
      transfers.set(name, { id, totalBytes: snapshot.bytes, shownBytes: 0 });
      showStatus(
        `${volumeDisplayName(name)}: restoring ${bytes(snapshot.bytes)} on ${destination}`,
      );
    } catch (error) {
      errors.set(name, errorText(error));
    }
  }
  await followTransfers(client, transfers, errors);
  return errors;
}

/** Shows the transfers' progress until all have ended. An ended one is removed from `transfers`, and a failure is added to `errors`. */
function followTransfers(
  client: Client,
  transfers: Map<string, RunningTransfer>,
  errors: Map<string, string>,
): Promise<true> {
  let reportedAt = Date.now();
  const checkEnded = (volumes: readonly LocalVolume[]): true | undefined => {
    const isReportDue = Date.now() - reportedAt >= reportEveryMs;
    if (isReportDue) reportedAt = Date.now();
    for (const [name, transfer] of transfers)
      try {
        const volume = volumes.find(({ ID }) => ID === name);
        if (volume === undefined) throw new Error('its record was removed');
        // `hasTransferEnded` throws if the transfer has failed.
        if (hasTransferEnded(volume, transfer.id)) {
          transfers.delete(name);
          showRestored(volume);
        } else if (isReportDue) showProgress(volume, transfer);
      } catch (error) {
        transfers.delete(name);
        errors.set(name, errorText(error));
      }
    return transfers.size === 0 || undefined;
  };
  return pollUntilResult(() => client.call('volume.list', {}), checkEnded);
}

function showRestored({ ID, LastTransfer }: LocalVolume): void {
  showStatus(`${volumeDisplayName(ID)}: restored`);
  if (LastTransfer?.Warning) showWarning(`${volumeDisplayName(ID)}: ${LastTransfer.Warning}`);
}

/** Shows how much has been copied, if that is more than was last shown. */
function showProgress({ ID, Transfer }: LocalVolume, transfer: RunningTransfer): void {
  const copied = Transfer?.CopiedBytes ?? 0;
  if (copied <= transfer.shownBytes) return;
  transfer.shownBytes = copied;
  showStatus(`${volumeDisplayName(ID)}: ${bytes(copied)} of ${bytes(transfer.totalBytes)}`);
}
