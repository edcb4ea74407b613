import { jobRunOf } from '../model/mode.ts';
import type { Service } from '../model/objects.ts';
import { type BackupRecord, isRecoveryOn, type Recovery, recoveryOf } from '../model/recovery.ts';
import type { VerifyResult, VolumeHome } from '../model/volume-home.ts';
import type { ResponseOf } from '../operations/mod.ts';
import { backupPlanOf } from '../spec/backup-labels.ts';
import { compact } from '../spec/compact.ts';
import type { NextRun } from '../spec/schedule-labels.ts';
import type { View } from '../store/view.ts';
import { isTerminal, isWanted } from '../task-state.ts';
import { isStateOverdue } from '../problems/recovery.ts';
import { backupProblems } from '../problems/volumes.ts';
import { backupFailureOf, lastBackupOf, scheduledJobOf } from '../volumes/backup.ts';
import { isOrphanedVolume } from '../volumes/claims.ts';
import { homesOf } from '../volumes/copies.ts';
import { volumeWord } from '../volumes/directories.ts';
import { exemptionOf, hasData, isExcluded } from './jobs.ts';
import { accessOf, fileWarning, repositoryProblem } from './repository.ts';
import { type Gap, untrackedData } from './uncovered.ts';
import { VolumeLabels } from './volume-settings.ts';

export type RecoveryStatus = ResponseOf<'recovery.status'>;
export type BackupStatus = RecoveryStatus['Backups'][number];

const timeOf = (at: number | undefined): string | undefined =>
  at === undefined ? undefined : new Date(at).toISOString();

export const testOf = (result: Omit<VerifyResult, 'id'>): NonNullable<BackupStatus['LastTest']> =>
  compact({
    At: new Date(result.at).toISOString(),
    Level: result.level,
    Snapshot: result.snapshot,
    Node: result.hostname,
    Error: result.error,
  });

function statusOf({ at, error }: BackupRecord, isOverdue: boolean): BackupStatus['Status'] {
  if (error !== undefined) return 'failed';
  if (isOverdue) return 'overdue';
  return at === undefined ? 'pending' : 'ok';
}

function swarmBackups(view: View, recovery: Recovery, now: number): readonly BackupStatus[] {
  const { state = {}, images = { saved: [] }, nextRunAt } = recovery;
  const isOn = isRecoveryOn(view);
  const row = (record: BackupRecord) => ({
    Status: statusOf(record, isOn && isStateOverdue(recovery, now)),
    Running: isOn && (nextRunAt ?? Number.POSITIVE_INFINITY) <= now,
    LastBackupAt: timeOf(record.at),
    NextBackupAt: timeOf(isOn ? nextRunAt : undefined),
    Error: record.error,
  });
  // each backup of the state is read back
  const read = state.at === undefined ? undefined : testOf({ at: state.at, level: 'restore' });
  const test = images.test && testOf({ ...images.test, level: 'restore' });
  const Images = [...new Set(images.saved.map(({ name }) => name))];
  return [
    compact({ Kind: 'state' as const, Name: 'state', ...row(state), LastTest: read }),
    compact({ Kind: 'images' as const, Name: 'images', ...row(images), LastTest: test, Images }),
  ];
}

/** Whether the present run has neither a recorded result nor a failed attempt. */
function isRunning(view: View, job: Service, home: VolumeHome): boolean {
  const run = [...view.tasksOfService(job.id)].filter((task) => task.run === jobRunOf(job));
  if (
    jobRunOf(job) === 0 ||
    run.some(({ status }) => ['failed', 'rejected'].includes(status.state))
  )
    return false;
  const done = run.find(({ status }) => status.state === 'complete');
  if (done) return done.status.at > (home.lastBackupAt ?? 0);
  return (
    run.length === 0 ||
    run.some(({ desired, status }) => isWanted(desired) && !isTerminal(status.state))
  );
}

function volumeBackup(
  view: View,
  home: VolumeHome,
  job: Service | undefined,
  now: number,
): BackupStatus {
  const isMissing = homesOf(home).some(({ state }) => state === 'missing');
  const at = lastBackupOf(home);
  const error = isMissing ? 'the volume is missing on its node' : backupFailureOf(view, home.id);
  const [problem] = job && isRecoveryOn(view) ? backupProblems(view, job, now) : [];
  const { last } = home.verification ?? {};
  return compact({
    Kind: 'volume' as const,
    Name: volumeWord(home.id),
    Method: backupPlanOf(job?.spec.TaskTemplate)?.method,
    Job: job?.spec.Name,
    Status: statusOf(compact({ at, error }), problem !== undefined),
    Running: job !== undefined && isRunning(view, job, home),
    LastBackupAt: timeOf(at),
    NextBackupAt: timeOf(job?.nextRunAt),
    Error: error ?? problem?.why,
    LastTest: last && testOf(last),
  });
}

function warningsOf(view: View, recovery: Recovery): readonly (string | undefined)[] {
  const { state, images, enabledAt, restore } = recovery;
  if (enabledAt === undefined || restore?.isDrill) return [];
  return [
    repositoryProblem(view, recovery) ?? fileWarning(recovery, accessOf(view, recovery).settings),
    state?.warning && `the last backup of the state is complete, but ${state.warning}`,
    images?.warning && `the last backup of images is complete, but ${images.warning}`,
  ];
}

/** What is backed up, and what is not. Without recovery, it shows the volumes' own jobs. */
export function recoveryStatus(view: View, now: number, nextRun: NextRun): RecoveryStatus {
  const recovery = recoveryOf(view);
  const { enabledAt, settings, request, restore } = recovery ?? {};
  const labels = new VolumeLabels(view, now, nextRun);
  const backups = recovery && enabledAt !== undefined ? [...swarmBackups(view, recovery, now)] : [];
  const warnings = recovery ? [...warningsOf(view, recovery)] : [];
  const gaps: Gap[] = [];
  for (const home of [...view.list('home')]
    .filter(hasData)
    .sort((a, b) => (a.id < b.id ? -1 : 1))) {
    const { id, backup } = home;
    const [name, job] = [volumeWord(id), scheduledJobOf(view, id)];
    const isOff = enabledAt === undefined ? 'it has no scheduled backup' : undefined;
    const reason = job ? undefined : (exemptionOf(view, home, labels) ?? isOff);
    if (reason === undefined) backups.push(volumeBackup(view, home, job, now));
    else
      gaps.push({
        name,
        reason,
        isExcluded: isExcluded(home, labels) || isOrphanedVolume(view, home) || undefined,
      });
    if (job && (backup?.isDump || backupPlanOf(job.spec.TaskTemplate)?.method === 'dump'))
      gaps.push({
        name,
        reason: 'its backup is a dump, which you have to load yourself',
        isExcluded: true,
      });
    warnings.push(
      ...labels.of(id).problems.map((problem) => `${name}: ${problem}`),
      backup?.warning && `the last backup of volume ${name} is complete, but ${backup.warning}`,
    );
  }
  return compact({
    Enabled: enabledAt !== undefined,
    Drill: restore?.isDrill ?? false,
    Settings: settings && {
      Secret: settings.secret,
      Schedule: settings.schedule,
      VerifySchedule: settings.verifySchedule,
      Keep: settings.keep,
    },
    Requested: request !== undefined,
    Backups: backups,
    NotCovered: [...gaps, ...untrackedData(view)].map((gap) =>
      compact({ Name: gap.name, Reason: gap.reason, Remedy: gap.remedy, Excluded: gap.isExcluded }),
    ),
    Warnings: warnings.filter((text) => typeof text === 'string' && text !== ''),
  }) as RecoveryStatus;
}

/** A backup is overdue, has failed, or has failed its test. */
export const isBad = ({ Status, LastTest }: BackupStatus): boolean =>
  Status === 'failed' || Status === 'overdue' || LastTest?.Error !== undefined;
