import { daemonFault } from '../errors.ts';
import { dataText } from '../model/dependency.ts';
import type { Service, Task } from '../model/objects.ts';
import type { BackupTerms } from '../model/backup-terms.ts';
import { isManagedJob, recoveryOf } from '../model/recovery.ts';
import { endedItself, isHere } from '../model/task-phase.ts';
import { backupPlanOf, volumesSavedBy } from '../spec/backup-labels.ts';
import { compact } from '../spec/compact.ts';
import { repositoryLocation, resticSettings } from '../spec/restic-settings.ts';
import { never, scheduleOf } from '../spec/schedule-labels.ts';
import { isNodeUp } from '../store/lookups.ts';
import type { View } from '../store/view.ts';
import { isTerminal, isWanted } from '../task-state.ts';
import { copyOn, type Home, homesOf } from './copies.ts';
import { isDirectory } from './directories.ts';
import { historyBegun } from './lifecycle.ts';

/** At most a user's own job, and the one that recovery manages while the former has no schedule. */
export const backupJobsOf = (view: View, volume: string): readonly Service[] => [
  ...view.where('service', 'backup', volume),
];

export const ownJobOf = (view: View, volume: string): Service | undefined =>
  backupJobsOf(view, volume).find((job) => !isManagedJob(job));

export const managedJobOf = (view: View, volume: string): Service | undefined =>
  backupJobsOf(view, volume).find(isManagedJob);

export const hasSchedule = ({ spec }: Service): boolean =>
  (scheduleOf(spec)?.pattern ?? never) !== never;

/** The job that runs by itself, if there is one. */
export const scheduledJobOf = (view: View, volume: string): Service | undefined =>
  backupJobsOf(view, volume).find(hasSchedule);

export const backupJobOf = (view: View, volume: string): Service | undefined =>
  scheduledJobOf(view, volume) ?? backupJobsOf(view, volume)[0];

/** A swarm that had recovery before it tracked directories must not begin to upload them unasked: they may be very large. */
export function awaitsConsent(view: View, name: string): boolean {
  const { enabledAt, coversDirectories } = recoveryOf(view) ?? {};
  return (
    enabledAt !== undefined &&
    !coversDirectories &&
    isDirectory(name) &&
    !scheduledJobOf(view, name)
  );
}
export const consentAdvice = 'run "natswarm recovery enable" again to include directories';

/** A restore holds no lock, so retention must keep out of its way. */
const isRestoredFrom = (view: View, volume: string): boolean =>
  [...view.list('home')].some(
    ({ transfer }) => transfer?.source.kind === 'restore' && transfer.source.volume === volume,
  );

/** Whether a backup that began before the request of a reader may still remove the volume's snapshots. */
export const mayRemoveSnapshots = (view: View, volume: string): boolean =>
  backupTasksOf(view, volume).some(
    (task) =>
      isHere(task) &&
      task.desired !== 'ready' &&
      isNodeUp(view, task.nodeId) &&
      !task.backup?.skipsRetention,
  );

export const retentionIn = (
  job: Service | undefined,
  volume: string,
): readonly string[] | undefined =>
  backupPlanOf(job?.spec.TaskTemplate)?.volumes.find(({ name }) => name === volume)?.keep;

const backupTasksOf = (view: View, volume: string): readonly Task[] =>
  backupJobsOf(view, volume).flatMap(({ id }) => [...view.tasksOfService(id)]);

/** The task of a backup that runs, or waits for its start or its next attempt. */
export const activeBackupOf = (view: View, volume: string): Task | undefined =>
  backupTasksOf(view, volume).find(
    ({ desired, status }) =>
      isWanted(desired) && (desired === 'ready' || !isTerminal(status.state)),
  );

export const termsFor = ({ backup, otherBackups = {} }: Task, volume: string) =>
  Object.hasOwn(otherBackups, volume) ? otherBackups[volume] : backup;

/** The secret with restic's settings. Throws if it is missing or invalid. */
export function repositorySecret(
  view: View,
  name: string,
): { readonly id: string; readonly name: string; readonly text: string } {
  const [secret] = view.where('secret', 'name', name.toLowerCase());
  if (secret === undefined) throw daemonFault('NotFound', `secret ${name} not found`);
  const text = dataText(secret.spec.Data);
  resticSettings(text, '');
  return { id: secret.id, name: secret.spec.Name, text };
}

/** The given secret, or else that of the volume's backup job, or else that of recovery. */
export function secretOfBackups(view: View, volume: string, given: string): string {
  const ofJob = backupPlanOf(backupJobOf(view, volume)?.spec.TaskTemplate)?.secret;
  const secret = given || ofJob || recoveryOf(view)?.settings.secret;
  if (secret) return secret;
  throw daemonFault(
    'FailedPrecondition',
    `volume ${volume} has no backup job: name the secret with its repository (--secret)`,
  );
}

function repositoryOf(view: View, { spec }: Task): string | undefined {
  const secret = view.get('secret', spec.ContainerSpec.Secrets?.[0]?.SecretID ?? '');
  return secret && repositoryLocation(dataText(secret.spec.Data));
}

/** When the volume's present data was last backed up, ms. Backups of the data that it had before do not count. */
export function lastBackupOf(home: Home): number | undefined {
  const { dataId } = home.backup ?? {};
  const homes = homesOf(home);
  const isPresent =
    dataId === undefined || homes.length === 0 || homes.some((copy) => copy.dataId === dataId);
  return isPresent ? home.lastBackupAt : undefined;
}

export function backupTermsOf(view: View, home: Home, task: Task, nodeId: string): BackupTerms {
  const { dataId, isChosen = false } = copyOn(home, nodeId) ?? {};
  const repository = repositoryOf(view, task);
  const isNew = home.newHistoryAt !== undefined;
  const isRepositoryUsed =
    !isNew &&
    home.lastBackupAt !== undefined &&
    (home.backup?.repository ?? repository) === repository;
  const mayInherit = isRepositoryUsed && !isChosen && lastBackupOf(home) !== undefined;
  const isRead = volumesSavedBy(task.spec).some(
    (name) => view.get('home', name)?.verification?.request ?? isRestoredFrom(view, name),
  );
  const other = backupJobsOf(view, home.id).find(({ id }) => id !== task.serviceId);
  return compact({
    isRepositoryUsed,
    mayInherit,
    mayBranch: isChosen || isNew,
    dataId,
    verified: home.verification?.passed,
    alsoKeep: retentionIn(other, home.id),
    skipsRetention: isRead || undefined,
  });
}

/** Records a backup task that has ended. The consent to a new history ends with it, whatever its result. */
export function backupEnded(view: View, home: Home, task: Task): Home {
  const hadConsent = task.meta.createdAt >= (home.newHistoryAt ?? Number.POSITIVE_INFINITY);
  const next = hadConsent ? { ...home, newHistoryAt: undefined } : home;
  return task.status.state === 'complete' ? backedUp(view, next, task) : next;
}

/** Why the latest attempt of the volume's backup has failed. */
export function backupFailureOf(view: View, volume: string): string | undefined {
  const ended = backupTasksOf(view, volume).filter(endedItself);
  const { status } = ended.sort((a, b) => a.meta.createdAt - b.meta.createdAt).at(-1) ?? {};
  return status?.state === 'complete' ? undefined : status?.err;
}

function backedUp(view: View, home: Home, task: Task): Home {
  const { lastBackupAt = 0, backup } = home;
  const { at, err: warning } = task.status;
  const isRecorded = at < lastBackupAt || (at === lastBackupAt && backup?.repository !== undefined);
  if (isRecorded) return home;
  const repository = repositoryOf(view, task) ?? '';
  // an earlier version has recorded only the time
  if (at === lastBackupAt) return { ...home, backup: { ...backup, repository } };
  const copy = copyOn(home, task.nodeId);
  const terms = termsFor(task, home.id);
  const dataId = terms?.dataId ?? copy?.dataId;
  const isDump = backupPlanOf(task.spec)?.method === 'dump' || undefined;
  const next = { ...home, lastBackupAt: at, backup: { dataId, repository, warning, isDump } };
  return copy && terms?.mayBranch && copy.dataId === dataId ? historyBegun(next, copy) : next;
}
