import { type Objects, ofKinds } from '../../store/kinds/table.ts';
import { isGlobal, isJob, jobEndOf, jobRunOf } from '../../model/mode.ts';
import type { Service, Task } from '../../model/objects.ts';
import type { Recovery, SavedImage } from '../../model/recovery.ts';
import type { Release } from '../../model/release.ts';
import type { SwarmRestore } from '../../model/swarm-restore.ts';
import type { VolumeHome } from '../../model/volume-home.ts';
import { backupPlanOf } from '../../spec/labels/backup.ts';
import { compact } from '../../common/compact.ts';
import { scheduleOf } from '../../spec/labels/schedule.ts';
import { homesOf } from '../../store/homes.ts';
import { hasOutcome } from '../../spec/labels/job.ts';
import { tasksOfRun } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { isTerminal, isWanted } from '../../common/task-state.ts';
import { hostOfCopy } from '../../orchestration/volume-placement/copies.ts';
import { storageDigest } from './repository.ts';
import { lostVolumes } from './restore-plan.ts';
import { secretIdOf } from './state-runs.ts';
import { verifyPlanOf } from './verify-plan.ts';

/*
 * Converts a backup of the swarm's state into the state with which the swarm restarts on new servers, after all its nodes were lost.
 * The backup describes nodes, containers and disks that no longer exist, so four rules apply:
 *
 * 1. Nothing depends on a lost node. The nodes and their unfinished tasks are removed, so services get new tasks on the new servers.
 * 2. Each local volume is marked as lost, so its tasks wait until its data has been restored.
 * 3. Work is not repeated. Finished tasks are kept as proof of their work. A deploy or a job that was in progress is not resumed.
 * 4. A drill must not affect the real swarm. A drill is a trial restore that runs while the real swarm still exists.
 */

/** The inputs of a swarm restore, besides the backed-up state. */
export interface Restored {
  /** The record of this restore: the time of the backup, the snapshot chosen for each volume, and whether it is a drill. */
  readonly restore: SwarmRestore;
  /** The images that the backup holds. */
  readonly images: readonly SavedImage[];
  readonly now: number;
  /** The backup storage's settings (restic's location and credentials) that this restore uses, as text and in base64. */
  readonly settings: { readonly text: string; readonly data: string };
}

/**
 * Returns all objects of the restored swarm. Objects of a kind that is not named below are restored unchanged.
 * @param view the state from the backup
 */
export function restoredState(view: View, restored: Restored): Objects {
  const { restore } = restored;
  const backup = ofKinds<Objects>((kind) => [...view.list(kind)]);
  const services = backup.service.filter((service) => !isVerificationJob(service));
  return {
    ...backup,

    // These objects describe the lost nodes and what was on their disks (rule 1).
    node: [],
    cleanup: [],
    // "Evidence" is a failed task whose container and logs were kept on its node.
    evidence: [],
    // These records tie replicas to the nodes with their bind-mounted files. No backup has those files, and the restore reports that.
    hostPaths: [],

    service: services.map((service) => restoredService(view, service, restored)),
    task: services.flatMap((service) => retainedTasks(view, service)),
    // A `home` is the record of a local volume.
    home: lostVolumes(view).map((home) => markedAsLost(view, home, restore)),

    // A drill has no release history, because a rollback would bring back the settings that the drill leaves out (rule 4).
    release: restore.isDrill ? [] : backup.release.map(restoredRelease),
    // A `volume` is a CSI volume. Its storage belongs to the real swarm, so a drill must not attach or delete it.
    volume: restore.isDrill ? [] : backup.volume,

    // The `recovery` record configures the swarm's automatic backups. There is at most one.
    secret: restoredSecrets(backup, restored),
    recovery: backup.recovery.map((recovery) => restoredRecovery(view, recovery, restored)),
  };
}

/** Reports whether the service is a temporary job with which the leader was testing a volume's backup. */
const isVerificationJob = ({ spec }: Service): boolean =>
  verifyPlanOf(spec.TaskTemplate) !== undefined;

/** Returns the secrets. The one with the backup storage's settings gets the settings that this restore uses. */
function restoredSecrets(backup: Objects, { settings }: Restored): Objects['secret'] {
  const storageSecretName = backup.recovery[0]?.settings.secret.toLowerCase();
  return backup.secret.map((secret) => {
    if (secret.spec.Name.toLowerCase() !== storageSecretName) return secret;
    return { ...secret, spec: { ...secret.spec, Data: settings.data } };
  });
}

/** Returns the release, marked as cancelled if its deploy was requested or in progress at the time of the backup. */
function restoredRelease(release: Release): Release {
  const unfinishedDeploy = release.work ?? release.request;
  if (!unfinishedDeploy) return release;
  return compact({
    ...release,
    outcome: 'cancelled' as const,
    work: undefined,
    request: undefined,
    fetch: undefined,
    likelyNodes: undefined,
  });
}

/** Returns the service without the work that was in progress: the time of its next run, a move of its tasks, and a job's unfinished run. */
function restoredService(view: View, service: Service, { restore, now }: Restored): Service {
  const { spec } = service;
  // A drill has no log driver, because the engine would send its logs to the real swarm's collector.
  const TaskTemplate = restore.isDrill
    ? compact({ ...spec.TaskTemplate, LogDriver: undefined })
    : spec.TaskTemplate;
  // With `runVersion` 0, a scheduled job counts as not having run, and waits for its schedule.
  const runReset = discardsScheduledRun(view, service) ? { runVersion: 0 } : {};
  const outcome = hasRestoredOutcome(service) ? { jobEnd: restoredOutcome(service, now) } : {};
  return compact({
    ...service,
    spec: { ...spec, TaskTemplate },
    nextRunAt: undefined,
    moving: undefined,
    ...runReset,
    ...outcome,
  });
}

/** Reports whether the service is a scheduled job whose latest run is forgotten. The job then waits for its next scheduled time. */
function discardsScheduledRun(view: View, service: Service): boolean {
  if (scheduleOf(service.spec) === undefined) return false;
  const completed = tasksOfRun(view, service).filter(({ status }) => status.state === 'complete');
  const requiredCount = service.spec.Mode.ReplicatedJob?.TotalCompletions ?? 0;
  // The run was interrupted, or has failed.
  if (completed.length < requiredCount) return true;
  // The tasks of a global job belong to the lost nodes.
  if (isGlobal(service)) return true;
  // The run of a job that backs up volumes is discarded even if it was complete.
  return backupPlanOf(service.spec.TaskTemplate) !== undefined;
}

/** Reports whether the restore sets the job's outcome. It does for a one-off job, and for an unscheduled job that still awaits one. */
function hasRestoredOutcome(job: Service): boolean {
  const isOneOff = job.jobDigest !== undefined;
  const awaitsOutcome =
    hasOutcome(job) && scheduleOf(job.spec) === undefined && jobEndOf(job) === undefined;
  return isOneOff || awaitsOutcome;
}

/**
 * Returns the job's outcome after the restore. A job that had ended keeps its outcome. Any other job is `lost`: it may have finished
 * after the backup was taken, so it must not run again.
 */
function restoredOutcome(job: Service, now: number): NonNullable<Service['jobEnd']> {
  const cause = 'the swarm was restored from a backup';
  const lost = { run: jobRunOf(job), outcome: 'lost', cause } as const;
  // The job's retention period counts from `at`. It restarts, because the client that awaits the outcome was cut off too.
  return { ...lost, ...jobEndOf(job), at: now };
}

/** Returns the service's finished tasks that are kept, so that their work is not repeated (rule 3). */
function retainedTasks(view: View, service: Service): readonly Task[] {
  if (isGlobal(service) || discardsScheduledRun(view, service)) return [];
  const tasksBySlot = Map.groupBy([...view.tasksOfService(service.id)], ({ slot }) => slot);
  return [...tasksBySlot.values()].flatMap((tasks) => retainedInSlot(service, tasks));
}

/** Returns the tasks to keep among the successive tasks of one replica (a slot). */
function retainedInSlot(service: Service, tasks: readonly Task[]): readonly Task[] {
  const hasEnded = ({ status }: Task): boolean => isTerminal(status.state);
  // A slot that still had a task to run starts afresh. If only its earlier failed tasks were kept, it would count as failed for good.
  const hadTaskToRun = tasks.some((task) => isWanted(task.desired) && !hasEnded(task));
  if (hadTaskToRun) return [];
  const ended = tasks.filter(hasEnded);
  if (isJob(service)) return ended;
  // Any other service keeps its newest task if that completed, so that the restart policy decides whether the replica runs again.
  const newest = ended.toSorted((a, b) => a.meta.createdAt - b.meta.createdAt).at(-1);
  return newest?.status.state === 'complete' ? [newest] : [];
}

/** Returns the volume's record with all its homes (the copies that tasks use) marked as lost, so that its tasks wait for a restore. */
function markedAsLost(view: View, home: VolumeHome, { volumes }: SwarmRestore): VolumeHome {
  const { snapshot } = volumes.find(({ name }) => name === home.id) ?? {};
  const { verification } = home;
  return compact({
    ...home,
    copies: homesOf(home).map((copy) => ({
      ...copy,
      hostname: hostOfCopy(view, copy),
      isLost: true as const,
    })),
    transfer: undefined,
    // A user's permission for the next backup to begin a new history of snapshots does not carry over to the restored swarm.
    newHistoryAt: undefined,
    verification: verification && compact({ ...verification, request: undefined }),
    // The restored snapshot may be newer than the last backup that the backed-up state knows of.
    lastBackupAt: snapshot?.at ?? home.lastBackupAt,
  });
}

/** Returns the cluster's recovery record without pending requests. The restored backup counts as the latest one of state and images. */
function restoredRecovery(
  view: View,
  recovery: Recovery,
  { restore, images, settings }: Restored,
): Recovery {
  const backupAt = restore.asOf;
  return compact({
    ...recovery,
    restore,
    // The user's recovery file holds the storage settings, and `exported` is their digest. It is set to match the restored secret, so that
    // the swarm does not warn that the file is outdated.
    exported: storageDigest(settings.text),
    nextRunAt: undefined,
    request: undefined,
    imageRestore: undefined,
    state: compact({
      at: backupAt,
      secretId: secretIdOf(view, recovery),
      repository: recovery.state?.repository,
    }),
    images: compact({ at: backupAt, saved: images, test: recovery.images?.test }),
  });
}
