import { errorText } from '../../common/errors.ts';
import { type Recovery, recoveryOf } from '../../model/recovery.ts';
import { textDigest } from '../../orchestration/network/table-digest.ts';
import {
  passwordLine,
  passwordsIn,
  repositoryLocation,
  resticSettings,
} from '../../spec/restic-settings.ts';
import type { View } from '../../store/view.ts';
import { repositorySecret } from '../backups/backup.ts';

/** The restic repositories of the cluster state and the images. Their names begin with `_`, which a volume's name cannot. */

/** What is needed to open the two repositories. `stateKey` is the password of the state repository. */
export interface RecoveryAccess extends Pick<Recovery, 'repositoryId' | 'stateKey'> {
  /** The text of the secret. */
  readonly settings: string;
}

/** The arguments of a `Repository`. */
type RepositoryArguments = readonly [settings: string, name: string];

/**
 * Returns the state repository's settings and name. The state contains the CA's key and workers receive the backup secret, so this
 * repository has its own password and accepts no other.
 */
export const stateRepository = ({
  settings,
  stateKey,
  repositoryId,
}: RecoveryAccess): RepositoryArguments => [
  `${settings.replaceAll(passwordLine, '')}\nRESTIC_PASSWORD=${stateKey}\n`,
  `_state-${repositoryId}`,
];

/** Returns the image repository's settings and name. It uses the passwords in the backup secret. */
export const imageRepository = ({
  settings,
  repositoryId,
}: RecoveryAccess): RepositoryArguments => [settings, `_images-${repositoryId}`];

/** Returns what is needed to open the recovery repositories. Throws if the secret is missing or invalid. */
export const accessOf = (view: View, recovery: Recovery): RecoveryAccess => ({
  repositoryId: recovery.repositoryId,
  stateKey: recovery.stateKey,
  settings: repositorySecret(view, recovery.settings.secret).text,
});

/** Returns why recovery's secret is missing or invalid, or undefined if the secret is usable. It does not contact the repository. */
export function repositoryProblem(view: View, recovery: Recovery): string | undefined {
  try {
    accessOf(view, recovery);
    return undefined;
  } catch (error) {
    return errorText(error);
  }
}

/** Returns the recovery record if recovery is enabled and uses the secret with this name. */
export function recoveryUsing(view: View, secret: string): Recovery | undefined {
  const recovery = recoveryOf(view);
  const isUsed = recovery?.settings.secret.toLowerCase() === secret.toLowerCase();
  return isUsed && recovery.enabledAt !== undefined ? recovery : undefined;
}

/** Returns a digest of the storage's location and credentials. The password is left out, because a restore finds it in the state. */
export function storageDigest(settings: string): number {
  const { readings, roots } = resticSettings(settings, '');
  const variables = Object.entries(readings[0]).filter(
    ([name]) => !/^RESTIC_(PASSWORD|COMPRESSION|PACK_SIZE)$/.test(name),
  );
  return textDigest(JSON.stringify([variables.map(String).sort(), roots]));
}

/**
 * Returns the settings with their passwords replaced by those of `others`.
 * @param others the oldest first
 */
export function withPasswordsOf(settings: string, others: readonly string[]): string {
  const lines = others.flatMap((text) => text.match(passwordLine) ?? []);
  const distinct = lines.filter((line, i) => lines.lastIndexOf(line) === i);
  return [settings.replaceAll(passwordLine, '').trimEnd(), ...distinct, ''].join('\n');
}

/** Returns a warning if new settings lack the password with which the repositories were last opened. */
export function passwordWarning(before: string, after: string): string | undefined {
  const [present] = passwordsIn(before);
  const isMoved = repositoryLocation(before) !== repositoryLocation(after);
  return present === undefined || isMoved || passwordsIn(after).includes(present)
    ? undefined
    : 'RESTIC_PASSWORD has changed, and backups fail unless the repositories have the new one. Add it to each with "restic key add", or keep the old line above the new one. See docs/recovery.md#change-the-password';
}

/** Returns a warning if the last recovery file would not open the repositories with these settings. */
export function fileWarning({ exported }: Recovery, settings: string): string | undefined {
  if (exported === storageDigest(settings)) return undefined;
  const what =
    exported === undefined
      ? 'no recovery file was written yet'
      : 'the recovery file is outdated, because the storage location or credentials have changed';
  return `${what}: run "natswarm recovery enable --output FILE", and keep the file outside of the swarm`;
}
