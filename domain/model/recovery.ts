import type { Service, Stored } from './objects.ts';
import type { SwarmRestore } from './swarm-restore.ts';

/** The swarm's own backups (docs/recovery.md). The record outlives `recovery.disable`, so that recovery files stay valid. */
export interface Recovery extends Stored {
  readonly settings: RecoverySettings;
  /** When recovery was enabled, ms; absent while it is disabled. */
  readonly enabledAt?: number;
  /** It was enabled by a version that tracks bind-mounted directories like volumes. Otherwise, their backups need the user's consent. */
  readonly coversDirectories?: true;
  /** Names the repositories of the state and the images, so that swarms can share a bucket. */
  readonly repositoryId: string;
  /** The password of the state's repository. Only managers have it, and it is never rotated. */
  readonly stateKey: string;
  /** The digest of the backup storage's location and credentials in the last recovery file. It shows when that file is outdated. */
  readonly exported?: number;
  /** When the state and the images are backed up next, ms; absent until it is computed. */
  readonly nextRunAt?: number;
  /** A backup of all volumes that a user has requested, until their jobs have begun. */
  readonly request?: { readonly at: number; readonly mayStop: boolean };
  /** `secretId` is the version that the last attempt used. The last backup went to `repository`. */
  readonly state?: BackupRecord & { readonly secretId?: string; readonly repository?: string };
  readonly images?: BackupRecord & {
    readonly saved: readonly SavedImage[];
    readonly test?: { readonly at: number; readonly error?: string };
  };
  readonly imageRestore?: {
    readonly requestedAt: number;
    readonly result?: { readonly restored: readonly string[]; readonly error?: string };
  };
  /** The restore that has created this swarm. */
  readonly restore?: SwarmRestore;
}
export const recoveryId = 'recovery';

export interface RecoverySettings {
  /** The name of the secret with restic's settings. */
  readonly secret: string;
  readonly schedule: string;
  readonly verifySchedule: string;
  readonly keep: string;
}

export interface BackupRecord {
  /** The last success, ms. */
  readonly at?: number;
  /** Why the last attempt has failed. */
  readonly error?: string;
  readonly warning?: string;
}

export interface SavedImage {
  readonly name: string;
  readonly key: string;
  readonly platform: string;
}

/** The part of the store's view that is needed here. The store's own type depends on this file. */
interface View {
  get(kind: 'recovery', id: string): Recovery | undefined;
}

export const recoveryOf = (view: View): Recovery | undefined => view.get('recovery', recoveryId);

export const isRestoring = (view: View): boolean => {
  const { restore } = recoveryOf(view) ?? {};
  return restore !== undefined && restore.finishedAt === undefined;
};

/** Reports whether automatic backups run: recovery is enabled, and the swarm is neither a restore drill nor being restored. */
export function isRecoveryOn(view: View): boolean {
  const { enabledAt, restore } = recoveryOf(view) ?? {};
  return enabledAt !== undefined && !restore?.isDrill && !isRestoring(view);
}

/** Marks the backup jobs that recovery manages. It is not a known label, so only the leader can add it. */
export const managedLabel = 'natswarm.recovery';
export const isManagedJob = ({ spec }: Pick<Service, 'spec'>): boolean =>
  spec.Labels?.[managedLabel] !== undefined;
