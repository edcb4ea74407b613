import type { CopyState, TransferSource, VolumeTransfer } from './volume-home.ts';

/** A local volume, as the API, the bus and the SDK show it. */
export interface LocalVolume {
  /** Its name. */
  readonly ID: string;
  /** Its homes, in the state `live` or `missing`, and leftover copies. */
  readonly Copies: readonly LocalVolumeCopy[];
  /** An anonymous volume whose service was removed. */
  readonly Orphaned: boolean;
  readonly BackupJob?: string;
  /** Of its present data. */
  readonly LastBackupAt?: string;
  /** Why the latest attempt has failed. */
  readonly BackupError?: string;
  readonly Transfer?: {
    readonly ID: string;
    readonly Kind: TransferSource['kind'];
    readonly Step: Exclude<VolumeTransfer['step'], 'activate'>;
    readonly To: string;
    readonly CopiedBytes: number;
    readonly TotalBytes?: number;
  };
  readonly LastTransfer?: {
    readonly ID: string;
    readonly Error?: string;
    readonly Warning?: string;
  };
  readonly Warnings: readonly string[];
}

export interface LocalVolumeCopy {
  readonly NodeID: string;
  readonly Hostname: string;
  /** The Docker volume with its files, if that has another name: staged data, or the files that a restore has replaced. */
  readonly Volume?: string;
  readonly Available: boolean;
  readonly State: CopyState | 'deleting';
  /** Bytes on disk; absent until it is measured. */
  readonly Size?: number;
  /** Names of services. */
  readonly Users: readonly string[];
  readonly Error?: string;
}

/** A complete backup of a volume. */
export interface VolumeSnapshot {
  readonly ID: string;
  readonly Time: string;
  readonly Method: string;
  /** The identity of the data. Retention applies to each history separately. */
  readonly History: string;
  /** It is of the data that the volume holds now. */
  readonly Current: boolean;
  /** Bytes; absent for snapshots of restic before 0.17. */
  readonly Size?: number;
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
