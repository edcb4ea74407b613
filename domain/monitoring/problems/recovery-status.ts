import {
  awaitsConsent,
  backupFailureOf,
  lastBackupWarningOf,
  scheduledJobOf,
} from '../../volumes/backups/backup.ts';
import type { RecoveryStatus } from '../../model/api-recovery.ts';
import { jobRunOf } from '../../model/mode.ts';
import type { Service } from '../../model/objects.ts';
import {
  type BackupRecord,
  isRecoveryOn,
  type Recovery,
  recoveryOf,
} from '../../model/recovery.ts';
import type { VerifyResult, VolumeHome } from '../../model/volume-home.ts';
import { exemptionOf, hasData, isExcluded, successorOf } from '../../volumes/recovery/jobs.ts';
import { accessOf, fileWarning, repositoryProblem } from '../../volumes/recovery/repository.ts';
import { type Gap, gapName, untrackedData } from '../../volumes/recovery/uncovered.ts';
import { VolumeLabels } from '../../volumes/recovery/volume-settings.ts';
import { backupPlanOf } from '../../spec/labels/backup.ts';
import { compact } from '../../common/compact.ts';
import type { NextRun } from '../../spec/labels/schedule.ts';
import { homesOf } from '../../store/homes.ts';
import { tasksOfRun } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { isTerminal, isWanted } from '../../common/task-state.ts';
import { lastBackupOf } from '../../orchestration/volume-placement/backup-terms.ts';
import { isOrphanedVolume } from '../../orchestration/volume-placement/claims.ts';
import { volumeDisplayName } from '../../orchestration/volume-placement/directories.ts';
import { isStateOverdue } from './recovery.ts';
import { backupProblems } from './volumes.ts';

/** Builds the report of `natswarm recovery status`: the backups of the state, the images and the volumes, and what is not covered. */

export type BackupStatus = RecoveryStatus['Backups'][number];

/** Returns what is backed up, and what is not. Without recovery, it shows the volumes' own backup jobs. */
export function recoveryStatus(view: View, now: number, nextRun: NextRun): RecoveryStatus {
  const recovery = recoveryOf(view);
  const { enabledAt, settings, request, restore } = recovery ?? {};
  const labels = new VolumeLabels(view, now, nextRun);
  const backups = [
    ...(recovery && enabledAt !== undefined ? swarmBackups(view, recovery, now) : []),
    ...homesWithData(view)
      .filter((home) => whyUncovered(view, home, labels) === undefined)
      .map((home) => volumeBackup(view, home, scheduledJobOf(view, home.id), now)),
  ];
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
    NotCovered: recoveryGaps(view, now, nextRun).map((gap) =>
      compact({ Name: gap.name, Reason: gap.reason, Remedy: gap.remedy, Excluded: gap.isExcluded }),
    ),
    Warnings: recoveryWarnings(view, now, nextRun).map(({ text }) => text),
  }) as RecoveryStatus;
}

const timeOf = (at: number | undefined): string | undefined =>
  at === undefined ? undefined : new Date(at).toISOString();

/** Converts the result of a backup's test restore to the report's format. */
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

/** Returns the rows for the backups of the swarm's state and of its images. */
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
  // Each backup of the state is read back at once, so the backup also counts as its test.
  const stateTest = state.at === undefined ? undefined : testOf({ at: state.at, level: 'restore' });
  const imageTest = images.test && testOf({ ...images.test, level: 'restore' });
  const Images = [...new Set(images.saved.map(({ name }) => name))];
  return [
    compact({ Kind: 'state' as const, Name: 'state', ...row(state), LastTest: stateTest }),
    compact({
      Kind: 'images' as const,
      Name: 'images',
      ...row(images),
      LastTest: imageTest,
      Images,
    }),
  ];
}

/** Reports whether the backup job's present run is in progress: it has neither a recorded result nor a failed attempt. */
function isRunning(view: View, job: Service, home: VolumeHome): boolean {
  const run = tasksOfRun(view, job);
  if (jobRunOf(job) === 0) return false;
  const hasFailedAttempt = run.some(({ status }) => ['failed', 'rejected'].includes(status.state));
  if (hasFailedAttempt) return false;
  const done = run.find(({ status }) => status.state === 'complete');
  // A completed task still counts as running until the leader has recorded the backup in the volume's record.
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
    Name: volumeDisplayName(home.id),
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

export interface RecoveryWarning {
  /** What the warning concerns, such as `the swarm` or `volume data`. */
  readonly of: string;
  /** `backup` and `volume-backup` are remarks about a backup that has succeeded. */
  readonly kind: 'settings' | 'outdated-file' | 'backup' | 'volume-backup';
  readonly text: string;
}

/** Returns the records of the local volumes that have data, sorted by name. */
const homesWithData = (view: View): readonly VolumeHome[] =>
  [...view.list('home')].filter(hasData).sort((a, b) => (a.id < b.id ? -1 : 1));

/** Returns warnings about the recovery settings, the recovery file and volumes' labels, and remarks about successful backups. */
export function recoveryWarnings(
  view: View,
  now: number,
  nextRun: NextRun,
): readonly RecoveryWarning[] {
  const warnings: RecoveryWarning[] = [];
  const add = (of: string, kind: RecoveryWarning['kind'], text: string | undefined): void => {
    if (text) warnings.push({ of, kind, text });
  };
  const remark = (of: string, kind: RecoveryWarning['kind'], text: string | undefined): void =>
    add(of, kind, text && `the last backup of ${of} is complete, but ${text}`);
  const recovery = recoveryOf(view);
  if (recovery?.enabledAt !== undefined && !recovery.restore?.isDrill) {
    const problem = repositoryProblem(view, recovery);
    // `exported` is set once a recovery file was written. Only then can a warning mean that the file is outdated.
    const kind = problem || recovery.exported === undefined ? 'settings' : 'outdated-file';
    add('the swarm', kind, problem ?? fileWarning(recovery, accessOf(view, recovery).settings));
    remark('the state', 'backup', recovery.state?.warning);
    remark('images', 'backup', recovery.images?.warning);
  }
  const labels = new VolumeLabels(view, now, nextRun);
  for (const home of homesWithData(view)) {
    const name = volumeDisplayName(home.id);
    for (const text of labels.of(home.id).problems)
      add(`volume ${name}`, 'settings', `${name}: ${text}`);
    remark(`volume ${name}`, 'volume-backup', lastBackupWarningOf(view, home));
  }
  return warnings;
}

/** Returns why the volume is not backed up. Returns undefined if the volume has a backup job, or is about to get a job. */
function whyUncovered(view: View, home: VolumeHome, labels: VolumeLabels): string | undefined {
  if (scheduledJobOf(view, home.id)) return undefined;
  const isOff = recoveryOf(view)?.enabledAt === undefined;
  return exemptionOf(view, home, labels) ?? (isOff ? 'it has no scheduled backup' : undefined);
}

/** Returns the data that a restore of the swarm would not bring back. */
export function recoveryGaps(view: View, now: number, nextRun: NextRun): readonly Gap[] {
  const labels = new VolumeLabels(view, now, nextRun);
  const ofVolumes = homesWithData(view).flatMap((home) => gapOfVolume(view, home, labels) ?? []);
  return [...ofVolumes, ...untrackedData(view)];
}

/** Returns why a restore of the swarm would not bring back this volume, or undefined if it would. */
function gapOfVolume(view: View, home: VolumeHome, labels: VolumeLabels): Gap | undefined {
  const name = volumeDisplayName(home.id);
  const job = scheduledJobOf(view, home.id);
  const isDump =
    job && (home.backup?.isDump || backupPlanOf(job.spec.TaskTemplate)?.method === 'dump');
  if (isDump)
    return {
      name,
      reason: 'its backup is a dump, which you have to load yourself',
      isExcluded: true,
    };
  const reason = whyUncovered(view, home, labels);
  if (!reason) return undefined;
  // No backup is expected if a label excludes the volume, it is the anonymous volume of a removed service, or a newer record replaces it.
  const isAccepted =
    isExcluded(home, labels) ||
    isOrphanedVolume(view, home) ||
    successorOf(view, home) !== undefined;
  // A directory that waits for the user's consent to its backup was reported under the names of its mounts before it was tracked.
  const uses = awaitsConsent(view, home.id) ? (labels.uses.get(home.id) ?? []) : [];
  const formerNames = uses.map(({ service, mount }) => gapName(service, mount));
  return { name, reason, isExcluded: isAccepted || undefined, formerNames };
}

/** Reports whether a backup is overdue, has failed, or has failed its test. */
export const isBad = ({ Status, LastTest }: BackupStatus): boolean =>
  Status === 'failed' || Status === 'overdue' || LastTest?.Error !== undefined;
