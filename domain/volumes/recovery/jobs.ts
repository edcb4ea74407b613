import { durationIn } from '../../common/duration.ts';
import {
  isManagedJob,
  isRecoveryOn,
  managedLabel,
  type Recovery,
  recoveryId,
  recoveryOf,
} from '../../model/recovery.ts';
import type { Service } from '../../model/objects.ts';
import type { ServiceSpec } from '../../model/spec.ts';
import type { VolumeCopy, VolumeHome } from '../../model/volume-home.ts';
import { withSpec } from '../../orchestration/planners/next-version.ts';
import { sameData } from '../../common/same-data.ts';
import { backupPlanOf, volumesSavedBy } from '../../spec/labels/backup.ts';
import type { NextRun } from '../../spec/labels/schedule.ts';
import { convertServiceSpec } from '../../spec/service.ts';
import { type Change, patchOf } from '../../store/changes.ts';
import { homesOf } from '../../store/homes.ts';
import type { Context, View } from '../../store/view.ts';
import {
  emptyJob,
  withForcedRun,
  jobMount,
  jobName,
  withJobSettings,
} from '../backups/backup-job.ts';
import { backupJobsOf, retentionIn } from '../../orchestration/volume-placement/backup-terms.ts';
import {
  awaitsConsent,
  consentAdvice,
  hasSchedule,
  managedJobOf,
  scheduledJobOf,
} from '../backups/backup.ts';
import {
  isOrphanedVolume,
  presentUsers,
  volumePolicyOf,
} from '../../orchestration/volume-placement/claims.ts';
import { copiesIn, putHome } from '../../orchestration/volume-placement/copies.ts';
import {
  isDirectory,
  volumeDisplayName,
} from '../../orchestration/volume-placement/directories.ts';
import { writtenTogether } from '../../orchestration/volume-placement/mounts.ts';
import { repositoryProblem } from './repository.ts';
import { excluded } from './volume-labels.ts';
import { VolumeLabels } from './volume-settings.ts';

/*
 * The backup jobs that `natswarm recovery enable` manages: one for each volume, or for each group of volumes that are backed up during
 * one freeze, which is a pause of their containers. A `VolumeHome` is a volume's record, and its homes are the copies in use. The rules:
 *
 * 1. Every volume with data has a job, or a reason that the status shows (`exemptionOf`).
 * 2. A user's own scheduled job takes the place of the managed job.
 * 3. Removing a stack changes nothing about its backups: exclusion and retention outlive the labels that have set them.
 * 4. A job is changed in place, because its tasks are the record of its last results.
 */

/**
 * Reports whether the volume is excluded from backups. While a service mounts the volume (`use`), the volume's label decides.
 * Otherwise the flag in the volume's record decides (rule 3).
 */
export const isExcluded = (home: VolumeHome, labels: VolumeLabels): boolean => {
  const { use, settings } = labels.of(home.id);
  return use ? settings.method === excluded : home.isExcluded === true;
};

/** Reports whether a task has ever stored data in the volume. Shared volumes do not count. */
export const hasData = (home: VolumeHome): boolean =>
  !home.isShared &&
  homesOf(home).some(({ confirmedAt, firstTasks }) => confirmedAt !== undefined && !firstTasks);

/**
 * Returns the record that supersedes this record of a tracked directory, if no service uses this record any more. The successor is a
 * record of the same real directory on the same node, for example through a symbolic link, that is in use or was confirmed later.
 */
export function successorOf(view: View, home: VolumeHome): VolumeHome | undefined {
  const [copy] = homesOf(home);
  if (!copy || !isDirectory(home.id)) return undefined;
  const isInUse = (name: string, one: VolumeCopy): boolean =>
    presentUsers(view, name, one).length > 0;
  if (isInUse(home.id, copy)) return undefined;
  const realPath = copy.realPath ?? volumeDisplayName(home.id);
  const supersedes = (name: string, candidate: VolumeCopy): boolean => {
    if (candidate.nodeId !== copy.nodeId) return false;
    if ((candidate.realPath ?? volumeDisplayName(name)) !== realPath) return false;
    const isConfirmedLater = (candidate.confirmedAt ?? 0) > (copy.confirmedAt ?? 0);
    return isInUse(name, candidate) || isConfirmedLater;
  };
  return [...view.list('home')].find(
    (record) =>
      !record.isExcluded && copiesIn(record, 'live').some((one) => supersedes(record.id, one)),
  );
}

/** Returns why recovery creates no backup job for a volume with data, or undefined if the volume needs a job. */
export function exemptionOf(
  view: View,
  home: VolumeHome,
  labels: VolumeLabels,
): string | undefined {
  if (isExcluded(home, labels)) return 'it is excluded by its label';
  if (homesOf(home).length > 1) return 'it is split: several nodes have their own data';
  if (isOrphanedVolume(view, home)) return 'it is an anonymous volume of a removed service';
  const [copy] = homesOf(home);
  if (copy?.state === 'missing' && presentUsers(view, home.id, copy).length === 0)
    return 'it was deleted from its node';
  const successor = successorOf(view, home);
  if (successor) return `it is the same directory as ${volumeDisplayName(successor.id)}`;
  if (awaitsConsent(view, home.id)) return consentAdvice;
  const uses = labels.uses.get(home.id) ?? [];
  const isUntracked = uses.every(({ service }) => volumePolicyOf(view, service) === 'any');
  return uses.length > 0 && isUntracked ? 'it is not tracked (natswarm.volumes=any)' : undefined;
}

/** Returns the volumes that need a managed job, grouped so that each group shares one job. */
function groupsOf(view: View, labels: VolumeLabels): readonly (readonly string[])[] {
  const homes = [...view.list('home')].filter(
    (home) =>
      hasData(home) &&
      exemptionOf(view, home, labels) === undefined &&
      backupJobsOf(view, home.id).every((job) => isManagedJob(job) || !hasSchedule(job)),
  );
  // Volumes can share a job only if they have the method `pause`, the same node and the same schedule.
  const alike = Map.groupBy(homes, (home) => {
    const { method = 'pause', schedule = '' } = labels.of(home.id).settings;
    const { state, nodeId, isLost } = homesOf(home)[0] ?? {};
    // A volume that is gone gets its own job, so that it cannot prevent the backup of the others.
    const canShareJob = method === 'pause' && state === 'live' && !isLost;
    return canShareJob ? `${nodeId} ${schedule}` : home.id;
  });
  return [...alike.values()].flatMap((compatibleHomes) => {
    const names = compatibleHomes.map(({ id }) => id);
    return writtenTogether(names, labels.uses);
  });
}

/** Returns the spec of the managed job for a group of volumes, from their labels. The job keeps its name and its `ForceUpdate` count. */
function specOf(
  view: View,
  { settings: defaults }: Recovery,
  volumes: readonly string[],
  labels: VolumeLabels,
  { Name, TaskTemplate: { ForceUpdate } }: ServiceSpec,
): ServiceSpec {
  const { settings, use } = labels.of(volumes[0] ?? '');
  const { method = 'pause', schedule = defaults.schedule, command } = settings;
  const keepOf = (name: string): string => {
    const volume = labels.of(name);
    // If no service mounts the volume any more, its labels are gone, and the job keeps the retention that they had set (rule 3).
    const previous = volume.use ? undefined : retentionIn(managedJobOf(view, name), name)?.join();
    return volume.settings.keep ?? previous ?? defaults.keep;
  };
  // The volumes share one freeze, so the longest of their downtime limits applies. A limit of 0 means unlimited.
  const limitOf = (text: string): number => durationIn(text) || Number.MAX_VALUE;
  const [maxDowntime] = volumes
    .flatMap((name) => labels.of(name).settings.maxDowntime ?? [])
    .sort((a, b) => limitOf(b) - limitOf(a));
  const isPause = method === 'pause';
  // A `pause` job may have several volumes, so each mount carries its own retention. Any other job has one volume and a job-wide retention.
  const singleVolumeSettings = isPause
    ? {}
    : { keep: keepOf(volumes[0] ?? ''), service: command && use?.service.spec.Name };
  const empty = emptyJob(Name);
  const spec = withJobSettings(
    view,
    {
      ...empty,
      Labels: { [managedLabel]: 'managed' },
      TaskTemplate: { ...empty.TaskTemplate, ForceUpdate },
    },
    { secret: defaults.secret, method, schedule, command, maxDowntime, ...singleVolumeSettings },
    volumes.map((name, i) => jobMount(name, i, isPause ? keepOf(name) : undefined)),
  );
  return convertServiceSpec(spec, { apiVersion: '', newName: () => Name });
}

/** Reports whether a user has requested a backup since this job last ran. A `stop` job counts only if the request allows stopping. */
const isRequested = ({ request }: Recovery, spec: ServiceSpec, executedAt = 0): boolean =>
  request !== undefined &&
  executedAt < request.at &&
  (request.mayStop || backupPlanOf(spec.TaskTemplate)?.method !== 'stop');

/**
 * Returns the changes that create, update and remove the managed jobs. It also copies each volume's exclusion label into the volume's
 * record (rule 3). If a user has requested a backup (`recovery.request`), the changes start the scheduled jobs and clear the request.
 */
export function planRecoveryJobs(view: View, ctx: Context, nextRun: NextRun): readonly Change[] {
  const recovery = recoveryOf(view);
  if (recovery === undefined) return [];
  const managedJobs = [...view.list('service')].filter(isManagedJob);
  // Recovery was disabled. Its jobs are removed, and the snapshots remain.
  if (recovery.enabledAt === undefined) return managedJobs.map(removalOf);
  // A drill (a trial restore beside the real swarm) writes no backups, and an unfinished restore has volumes without their data.
  if (!isRecoveryOn(view)) return [];
  const requestRemoval = recovery.request
    ? [patchOf('recovery', recoveryId, { request: undefined })]
    : [];
  // If the secret is invalid, the jobs keep their last valid one. A request still ends, so that its client sees the problem.
  if (repositoryProblem(view, recovery) !== undefined) return requestRemoval;

  const labels = new VolumeLabels(view, ctx.now, nextRun);
  const changes = exclusionChanges(view, labels);
  // Each existing job is reused by at most one group, even if its volumes now belong to several. The remaining jobs are removed.
  const unmatchedJobs = new Set(managedJobs);
  const takenNames = new Set<string>();
  for (const volumes of groupsOf(view, labels)) {
    const job = volumes
      .map((name) => managedJobOf(view, name))
      .find((one) => one && unmatchedJobs.has(one));
    if (job) unmatchedJobs.delete(job);
    const base =
      job?.spec ?? emptyJob(jobName(view, volumes[0] ?? '', 'backup', ctx.newId, takenNames));
    takenNames.add(base.Name.toLowerCase());
    const spec = specOf(view, recovery, volumes, labels, base);
    changes.push(...jobChanges(recovery, job, spec, ctx));
  }
  return [
    ...[...unmatchedJobs].map(removalOf),
    ...changes,
    ...userJobRuns(view, recovery, ctx.now),
    ...requestRemoval,
  ];
}

const removalOf = ({ id }: Service): Change => ({ op: 'delete', kind: 'service', id });

/** Returns the changes that copy each volume's exclusion label into its record, where it outlives the label (rule 3). */
function exclusionChanges(view: View, labels: VolumeLabels): Change[] {
  return [...view.list('home')]
    .filter((home) => isExcluded(home, labels) !== (home.isExcluded === true))
    .map((home) => putHome({ ...home, isExcluded: home.isExcluded ? undefined : true }));
}

/** Returns the change that creates a managed job or updates it to `spec`, and that starts it if a user has requested a backup. */
function jobChanges(
  recovery: Recovery,
  job: Service | undefined,
  spec: ServiceSpec,
  ctx: Context,
): readonly Change[] {
  const mustRun = isRequested(recovery, spec, job?.executedAt);
  if (job === undefined) {
    // `runVersion` is the spec version of the last run: 1 starts the new job at once, and 0 leaves it to its schedule.
    const run = mustRun ? { runVersion: 1, executedAt: ctx.now } : { runVersion: 0 };
    const object = { id: ctx.newId(), spec, specVersion: 1, ...run };
    return [{ op: 'put', kind: 'service', object }];
  }
  if (mustRun) return [withSpec(job, withForcedRun(spec), ctx.now)];
  return sameData(spec, job.spec) ? [] : [withSpec(job, spec, ctx.now)];
}

/** Returns the changes that start the users' own scheduled backup jobs after a backup request. */
const userJobRuns = (view: View, recovery: Recovery, now: number): readonly Change[] =>
  [...view.list('service')]
    .filter((job) => {
      const [volume = ''] = volumesSavedBy(job.spec.TaskTemplate);
      const isUserJob = !isManagedJob(job) && scheduledJobOf(view, volume) === job;
      return isUserJob && isRequested(recovery, job.spec, job.executedAt);
    })
    .map((job) => withSpec(job, withForcedRun(job.spec), now));
