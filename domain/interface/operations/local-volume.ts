import type { ResponseOf } from './mod.ts';

/** A local volume, as the API, the bus and the SDK show it. */
export type LocalVolume = ResponseOf<'volume.get'>;
export type LocalVolumeCopy = LocalVolume['Copies'][number];
/** A complete backup of a volume. */
export type VolumeSnapshot = ResponseOf<'volume.snapshots'>[number];

/** Reports whether a node is recorded as the volume's home (the place of its data), even if the data is missing there. */
export const hasHome = (tracked: readonly LocalVolume[], name: string): boolean =>
  tracked.some(
    ({ ID, Copies }) =>
      ID === name && Copies.some(({ State }) => State === 'live' || State === 'missing'),
  );

/** Returns true if the transfer has succeeded, and false while it runs. Throws if it has failed, or a later one has replaced its result. */
export function hasTransferEnded(
  { ID, Transfer, LastTransfer }: LocalVolume,
  transferId: string,
): boolean {
  if (Transfer?.ID === transferId) return false;
  if (LastTransfer?.ID !== transferId)
    throw new Error(`the result is unknown, because volume ${ID} was transferred again`);
  if (LastTransfer.Error !== undefined)
    throw new Error(`volume ${ID} is unchanged: ${LastTransfer.Error}`);
  return true;
}

/** Returns the result of a backup verification that has passed, or undefined while it runs. Throws if it has failed or was cancelled. */
export function passedVerification(
  { ID, Verification, LastVerification: last }: LocalVolume,
  id: string,
): LocalVolume['LastVerification'] {
  if (Verification?.ID === id) return undefined;
  if (last?.ID !== id) throw new Error(`the verification of volume ${ID} was cancelled`);
  if (last.Error !== undefined)
    throw new Error(`the backup of volume ${ID} has failed its test: ${last.Error}`);
  return last;
}
