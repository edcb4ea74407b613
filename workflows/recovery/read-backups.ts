/**
 * Reads the restic repositories of a recovery file, and writes nothing to them. There is one for the swarm's state, one for the images,
 * and one for each volume. The state is read first, because it names the volumes and may have newer passwords than the file.
 */
import { type Backup, unpackRecovery } from '../../actors/manager/replica/backup.ts';
import { decodeCheckpoint } from '../../actors/manager/replica/checkpoint.ts';
import { errorText } from '../../domain/common/errors.ts';
import { newestLevel } from '../../domain/store/format/levels.ts';
import { dataText } from '../../domain/model/dependency.ts';
import { recoveryOf, type SavedImage } from '../../domain/model/recovery.ts';
import type { RecoveryFile } from '../../domain/volumes/recovery/file.ts';
import {
  imageRepository,
  stateRepository,
  withPasswordsOf,
} from '../../domain/volumes/recovery/repository.ts';
import {
  type FoundSnapshot,
  type SnapshotListing,
  lostVolumes,
} from '../../domain/volumes/recovery/restore-plan.ts';
import { repositoryLocation } from '../../domain/spec/restic-settings.ts';
import { Store } from '../../domain/store/store.ts';
import { repositorySecret, secretOfBackups } from '../../domain/volumes/backups/backup.ts';
import { completeSnapshots, tagOf } from '../../domain/volumes/backups/snapshots.ts';
import { Queue } from '../../lib/async.ts';
import { readSnapshot } from '../../storage/recovery/state-store.ts';
import { isAbsentRepository, type RemoteRestic, Repository } from '../../storage/volumes/restic.ts';
import { requireRestorable } from './state-backup.ts';

/** A backup of the swarm's state: the raw `backup`, its objects loaded into a `store`, and the images that were saved with it. */
export interface SavedState {
  readonly backup: Backup;
  readonly store: Store;
  readonly images: readonly SavedImage[];
  /** The settings of restic for the volumes. */
  readonly settings: string;
}

const scope = new AbortController().signal;
/** The number of concurrent restic sessions. sshd allows ten sessions per connection. */
const sessionsMax = 4;
/** How many state backups are searched for backup passwords. */
const statesReadMax = 32;

/** Opens the repository of the swarm's state, and returns it with its complete snapshots. `restic` runs on one of the servers. */
export async function openState(file: RecoveryFile, restic: RemoteRestic) {
  const repository = new Repository(...stateRepository(file), restic);
  const stored = await repository.open(scope).catch((error: unknown) => {
    const text = errorText(error);
    const hint = text.includes('wrong password') ? 'the key in the recovery file is wrong' : text;
    throw new Error(
      `cannot open the swarm's backup in ${repositoryLocation(file.settings)}: ${hint}`,
      { cause: error },
    );
  });
  // A snapshot's time is when the state was read. The snapshot itself is made later, after the images are saved.
  const snapshots = completeSnapshots(stored).map((one) => ({
    ...one,
    at: Number(tagOf(one, 'read') ?? one.at),
  }));
  return { repository, snapshots };
}

/** Loads the latest backup of the swarm's state that was made at or before the time `before`, ms. */
export async function readState(
  file: RecoveryFile,
  restic: RemoteRestic,
  before: number,
): Promise<SavedState> {
  const { repository, snapshots } = await openState(file, restic);
  const snapshot = snapshots.findLast(({ at }) => at <= before);
  const [oldest] = snapshots;
  if (snapshot === undefined)
    throw new Error(
      oldest
        ? `the oldest backup of the swarm's state is from ${new Date(oldest.at).toISOString()}`
        : "the repository has no backup of the swarm's state",
    );
  const load = async (id: string) => {
    const { backup, images } = unpackRecovery(await readSnapshot(repository, id, scope));
    return { backup, images, store: Store.load(backup.seq, decodeCheckpoint(backup.data).objects) };
  };
  const saved = await load(snapshot.id).catch((error: unknown) => {
    const earlier = new Date(snapshot.at - 1_000).toISOString();
    throw new Error(
      `cannot read the swarm's state: ${errorText(error)}. For an earlier backup, add --before ${earlier}`,
    );
  });
  requireRestorable(saved.store, newestLevel);
  // The backup password may have changed since the recovery file was written, and each volume's repository may have any of the
  // passwords. So the passwords are collected from the state backups, newest first, until a backup's secret is no newer than the file.
  const backedUpSettings: DatedSettings[] = [];
  for (const { id } of snapshots.toReversed().slice(0, statesReadMax)) {
    const state = id === snapshot.id ? saved : await load(id).catch(() => undefined);
    const found = state ? backupSettingsIn(state.store) : [];
    backedUpSettings.push(...found);
    if (found.some(({ at }) => at <= file.createdAt)) break;
  }
  const allSettings = [
    { at: file.createdAt, text: file.settings },
    ...backupSettingsIn(saved.store),
    ...backedUpSettings,
  ];
  const oldestFirst = allSettings.sort((a, b) => a.at - b.at).map(({ text }) => text);
  return { ...saved, settings: withPasswordsOf(file.settings, oldestFirst) };
}

/** One version of restic's settings, which include a password, and the time of its creation. */
interface DatedSettings {
  readonly at: number;
  readonly text: string;
}

/** Returns the text and creation time of the secret with the backup settings, or an empty list if this state has none. */
function backupSettingsIn(store: Store): readonly DatedSettings[] {
  const name = recoveryOf(store)?.settings.secret.toLowerCase() ?? '';
  return [...store.where('secret', 'name', name)].map(({ meta, spec }) => ({
    at: meta.createdAt,
    text: dataText(spec.Data),
  }));
}

/**
 * Returns each volume's snapshots, or an error message in their place, because one broken repository must not prevent the recovery of
 * everything else. Rejects if the password opens no repository.
 */
export async function readVolumes(
  file: RecoveryFile,
  { store, settings }: SavedState,
  restic: RemoteRestic,
  before: number,
): Promise<ReadonlyMap<string, SnapshotListing>> {
  const turns = new Queue(sessionsMax);
  const open = (text: string, name: string) =>
    turns.run(() => new Repository(text, name, restic).open(scope));
  const recoverySecretName = recoveryOf(store)?.settings.secret.toLowerCase();
  const list = async (volume: string): Promise<readonly FoundSnapshot[]> => {
    const secret = secretOfBackups(store, volume, '');
    const isRecoverySecret = secret.toLowerCase() === recoverySecretName;
    const volumeSettings = isRecoverySecret ? settings : repositorySecret(store, secret).text;
    const stored = await open(volumeSettings, volume);
    return completeSnapshots(stored)
      .filter(({ at }) => at <= before)
      .map((one) => ({
        ...one,
        method: tagOf(one, 'method') ?? '',
        run: tagOf(one, 'run'),
        bytes: one.bytes ?? Number(tagOf(one, 'size') ?? 0),
      }));
  };
  const failedListing = (error: unknown): SnapshotListing =>
    isAbsentRepository(error) ? { snapshots: [] } : { error: errorText(error) };
  const volumeEntry = async (id: string): Promise<readonly [string, SnapshotListing]> => {
    const listing = await list(id).then(
      (snapshots): SnapshotListing => ({ snapshots }),
      failedListing,
    );
    return [id, listing];
  };
  // The images' repository is opened only to test the password.
  const imageListing = open(...imageRepository({ ...file, settings })).then(
    (): SnapshotListing => ({ snapshots: [] }),
    failedListing,
  );
  const [images, ...volumes] = await Promise.all([
    imageListing,
    ...lostVolumes(store).map(({ id }) => volumeEntry(id)),
  ]);
  const hasVolumeSnapshot = volumes.some(
    ([, one]) => !('error' in one) && one.snapshots.length > 0,
  );
  if ('error' in images && !hasVolumeSnapshot)
    throw new Error(`cannot open the backups of images and volumes: ${images.error}`);
  return new Map(volumes);
}
