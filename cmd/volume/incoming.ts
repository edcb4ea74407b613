/* Describes the data that a restore or import would write. The swarm's refusal to overwrite knows only the existing data. */
import { fstatSync } from 'node:fs';
import type { Client } from '../../client/client.ts';
import { progress } from '../../client/progress.ts';
import type { VolumeSnapshot } from '../../domain/interface/operations/local-volume.ts';
import { volumeDisplayName } from '../../domain/orchestration/volume-placement/directories.ts';
import { sizeText, summaryText } from '../../domain/orchestration/volume-placement/overwrite.ts';
import { utcTime } from '../../domain/common/words.ts';
import type { VolumeOptions } from './options.ts';

/** Prints the size and age of the snapshot that a restore would use, or nothing if the repository cannot be read. */
export async function showSnapshot(
  client: Client,
  name: string,
  { source = name, secret, snapshot = 'latest' }: VolumeOptions,
): Promise<void> {
  const prefix = snapshot === 'latest' ? '' : snapshot;
  const request = { id: source, secret, ...(prefix !== '' && { all: true }) };
  const listed = await client.call('volume.snapshots', request).catch(() => []);
  const matching = listed.filter(({ ID }) => ID.startsWith(prefix));
  // A repository may hold several backup histories of one name. A restore from the volume's own backups prefers its current history.
  const chosen = matching.findLast(({ Current }) => Current && source === name) ?? matching.at(-1);
  if (chosen !== undefined) progress(snapshotText(source, chosen));
}

export const snapshotText = (volume: string, { ID, Size, Time }: VolumeSnapshot): string =>
  `Snapshot ${ID.slice(0, 8)} of ${volumeDisplayName(volume)}: ${sizeText(Size)}, taken ${utcTime(Date.parse(Time))}`;

/** Prints the size and age of the archive on standard input. A pipe has neither. */
export function showArchive(): void {
  const input = fstatSync(0);
  progress(
    input.isFile()
      ? `Archive: ${summaryText({ bytes: input.size, modifiedAt: input.mtimeMs })}; its contents may be older`
      : 'Archive: size and age unknown, because it comes from a pipe',
  );
}
