import { daemonFault } from '../../common/errors.ts';
import { dataText } from '../../model/dependency.ts';
import type { Service, Task } from '../../model/objects.ts';
import { isManagedJob, recoveryOf } from '../../model/recovery.ts';
import { endedItself, isLiveOnNode } from '../../model/task-phase.ts';
import { backupPlanOf } from '../../spec/labels/backup.ts';
import { resticSettings } from '../../spec/restic-settings.ts';
import { never, scheduleOf } from '../../spec/labels/schedule.ts';
import type { Home } from '../../store/homes.ts';
import { isNodeUp } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { isTerminal, isWanted } from '../../common/task-state.ts';
import { backupJobsOf, repositoryOf } from '../../orchestration/volume-placement/backup-terms.ts';
import { copyOn } from '../../orchestration/volume-placement/copies.ts';
import {
  isDirectory,
  volumeDisplayName,
} from '../../orchestration/volume-placement/directories.ts';
import { historyBegun } from '../../orchestration/volume-placement/lifecycle.ts';

// Finds a volume's backup jobs and tasks, and records finished backups in the volume's record (`Home`). "Recovery" is the feature that
// `natswarm recovery enable` turns on; it manages backup jobs automatically. A "history" is the series of snapshots of the same data.

/** Returns the volume's backup job that a user created, as opposed to one that recovery manages. */
export const ownJobOf = (view: View, volume: string): Service | undefined =>
  backupJobsOf(view, volume).find((job) => !isManagedJob(job));

/** Returns the volume's backup job that recovery manages. */
export const managedJobOf = (view: View, volume: string): Service | undefined =>
  backupJobsOf(view, volume).find(isManagedJob);

/** Reports whether the job has a schedule other than `never`. */
export const hasSchedule = ({ spec }: Service): boolean =>
  (scheduleOf(spec)?.pattern ?? never) !== never;

/** Returns the volume's scheduled backup job, if it has one. */
export const scheduledJobOf = (view: View, volume: string): Service | undefined =>
  backupJobsOf(view, volume).find(hasSchedule);

/** Returns the volume's scheduled backup job, or else any of its backup jobs. */
export const backupJobOf = (view: View, volume: string): Service | undefined =>
  scheduledJobOf(view, volume) ?? backupJobsOf(view, volume)[0];

/**
 * Reports whether a directory's backup needs the user's consent. A swarm that enabled recovery before it tracked directories must not start
 * uploading them automatically, because they may be very large.
 */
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

/**
 * Reports whether a running backup may still remove the volume's expired snapshots. A backup that begins after a restore or a
 * verification was requested removes no snapshots (`skipsRetention`).
 */
export const mayRemoveSnapshots = (view: View, volume: string): boolean =>
  backupTasksOf(view, volume).some(
    (task) =>
      isLiveOnNode(task) &&
      task.desired !== 'ready' &&
      isNodeUp(view, task.nodeId) &&
      !task.backup?.skipsRetention,
  );

const backupTasksOf = (view: View, volume: string): readonly Task[] =>
  backupJobsOf(view, volume).flatMap(({ id }) => [...view.tasksOfService(id)]);

/** Returns the volume's backup task that is running, or is waiting for its start or its next attempt. */
export const activeBackupOf = (view: View, volume: string): Task | undefined =>
  backupTasksOf(view, volume).find(
    ({ desired, status }) =>
      isWanted(desired) && (desired === 'ready' || !isTerminal(status.state)),
  );

/** Returns the conditions (`BackupTerms`) under which a task backs up one of its volumes. */
export const termsFor = ({ backup, otherBackups = {} }: Task, volume: string) =>
  Object.hasOwn(otherBackups, volume) ? otherBackups[volume] : backup;

/** Returns the secret with restic's settings. Throws if it is missing or invalid. */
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

/** Returns the name of the repository's secret: `given`, else the backup job's secret, else recovery's secret. Throws if none exists. */
export function secretOfBackups(view: View, volume: string, given: string): string {
  const ofJob = backupPlanOf(backupJobOf(view, volume)?.spec.TaskTemplate)?.secret;
  const secret = given || ofJob || recoveryOf(view)?.settings.secret;
  if (secret) return secret;
  throw daemonFault(
    'FailedPrecondition',
    `volume ${volumeDisplayName(volume)} has no backup job: name the secret with its repository (--secret)`,
  );
}

/**
 * Returns the volume's record updated for a finished backup task. The user's consent to start a new backup history is used up by the task,
 * whatever its result.
 */
export function backupEnded(view: View, home: Home, task: Task): Home {
  const hadConsent = task.meta.createdAt >= (home.newHistoryAt ?? Number.POSITIVE_INFINITY);
  const next = hadConsent ? { ...home, newHistoryAt: undefined } : home;
  return task.status.state === 'complete' ? backedUp(view, next, task) : next;
}

/** Returns the error of the volume's latest backup attempt, or undefined if it did not fail. */
export function backupFailureOf(view: View, volume: string): string | undefined {
  const ended = backupTasksOf(view, volume).filter(endedItself);
  const { status } = ended.sort((a, b) => a.meta.createdAt - b.meta.createdAt).at(-1) ?? {};
  return status?.state === 'complete' ? undefined : status?.err;
}

/** Returns the warning of the volume's last complete backup, unless a later one has failed. */
export const lastBackupWarningOf = (view: View, { id, backup }: Home): string | undefined =>
  backup?.warning && backupFailureOf(view, id) === undefined ? backup.warning : undefined;

/** Returns the volume's record with the completed task as its last backup, unless this backup or a later backup is already recorded. */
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
  // Data that a user has restored or imported may begin a new series of snapshots (`mayBranch`). This backup has used that permission.
  return copy && terms?.mayBranch && copy.dataId === dataId ? historyBegun(next, copy) : next;
}
