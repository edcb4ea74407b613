import type { CopyState, TransferSource, VolumeTransfer } from './volume-home.ts';

/** A local volume, as the API, the bus and the SDK show it. */
export interface LocalVolume {
  /** Its name. */
  readonly ID: string;
  /** Its homes, in the state `live`, and leftover copies. */
  readonly Copies: readonly LocalVolumeCopy[];
  /** An anonymous volume whose service was removed. */
  readonly Orphaned: boolean;
  readonly BackupJob?: string;
  readonly LastBackupAt?: string;
  readonly Transfer?: {
    readonly ID: string;
    readonly Kind: TransferSource['kind'];
    readonly Step: VolumeTransfer['step'];
    readonly To: string;
    readonly CopiedBytes: number;
    readonly TotalBytes?: number;
  };
  readonly LastTransfer?: { readonly ID: string; readonly Error?: string };
  readonly Warnings: readonly string[];
}

export interface LocalVolumeCopy {
  readonly NodeID: string;
  readonly Hostname: string;
  readonly Available: boolean;
  readonly State: CopyState | 'deleting';
  /** Bytes on disk; absent until it is measured. */
  readonly Size?: number;
  /** Names of services. */
  readonly Users: readonly string[];
  readonly Error?: string;
}

/** Whether a transfer has succeeded; false while it runs. Throws if it has failed, or if a later one has replaced its result. */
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
