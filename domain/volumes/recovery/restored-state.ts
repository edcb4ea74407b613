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

/** What a swarm restore supplies besides the backed-up state: its own record (`restore`), and the images that the backup holds. */
export interface Restored {
  readonly restore: SwarmRestore;
  readonly images: readonly SavedImage[];
  readonly now: number;
  /** The backup storage's settings (restic's location and credentials) that this restore uses, as text and in base64. */
  readonly settings: { readonly text: string; readonly data: string };
}

/**
 * Returns the state with which a swarm restarts after the loss of all its nodes. `view` is the state from the backup. The result lists
 * no nodes, so the new swarm never contacts a lost node. Each volume waits for its data, and each service waits for new tasks. Work that
 * was complete is not repeated.
 */
export function restoredState(view: View, restored: Restored): Objects {
  const { restore, settings } = restored;
  const all = ofKinds<Objects>((kind) => [...view.list(kind)]);
  // Only the leader's verification jobs, which test a backup in scratch volumes, have a verify plan. These jobs are left out.
  const services = all.service.filter(({ spec }) => !verifyPlanOf(spec.TaskTemplate));
  // "Recovery" is the swarm's automatic backup, and has at most one record. That record names the secret with the backup storage's
  // settings. Below, the secret gets the settings that this restore uses.
  const secret = all.recovery[0]?.settings.secret.toLowerCase();
  return {
    ...all,
    node: [],
    // These are failed tasks whose containers and logs were kept on the lost nodes.
    evidence: [],
    service: services.map((service) => restoredService(view, service, restored)),
    task: services.flatMap((service) => retainedTasks(view, service)),
    home: lostVolumes(view).map((home) => lostHome(view, home, restore)),
    // These tie replicas to the nodes with their bind-mounted files. No backup has those files, and the restore reports that.
    hostPaths: [],
    // A drill is a trial restore that runs beside the real swarm. A rollback there would bring back what the drill leaves out.
    release: restore.isDrill ? [] : all.release.map(restoredRelease),
    // The storage of CSI volumes belongs to the real swarm, and a drill must not attach or delete it.
    volume: restore.isDrill ? [] : all.volume,
    secret: all.secret.map((one) =>
      one.spec.Name.toLowerCase() === secret
        ? { ...one, spec: { ...one.spec, Data: settings.data } }
        : one,
    ),
    recovery: all.recovery.map((recovery) => restoredRecovery(view, recovery, restored)),
  };
}

/** Returns the release, marked as cancelled if its deploy was requested or in progress at the time of the backup. */
const restoredRelease = (release: Release): Release =>
  (release.work ?? release.request)
    ? compact({
        ...release,
        outcome: 'cancelled' as const,
        work: undefined,
        request: undefined,
        fetch: undefined,
        likelyNodes: undefined,
      })
    : release;

/**
 * Reports whether the restore discards a scheduled job's latest run. A discarded run is not repeated; the next run starts on schedule.
 * The result is false for a service without a schedule. A scheduled job's run is discarded in three cases:
 * - The run has fewer completed tasks than `TotalCompletions`, because it was interrupted or has failed.
 * - The job is global, so its tasks belong to the lost nodes.
 * - The job backs up volumes (`backupPlanOf`), even if its run was complete.
 */
function dropsRun(view: View, service: Service): boolean {
  if (scheduleOf(service.spec) === undefined) return false;
  const run = tasksOfRun(view, service);
  const done = run.filter(({ status }) => status.state === 'complete').length;
  const isComplete = done >= (service.spec.Mode.ReplicatedJob?.TotalCompletions ?? 0);
  return !isComplete || isGlobal(service) || backupPlanOf(service.spec.TaskTemplate) !== undefined;
}

/** Returns the finished tasks that the restored state retains, so that completed work is not repeated. */
function retainedTasks(view: View, service: Service): readonly Task[] {
  if (isGlobal(service) || dropsRun(view, service)) return [];
  const slots = Map.groupBy([...view.tasksOfService(service.id)], ({ slot }) => slot);
  return [...slots.values()].flatMap((tasks) => {
    const ended = tasks.filter(({ status }) => isTerminal(status.state));
    // A slot that still had a task to run retains nothing. With only its failed tasks left, the slot would count as failed for good.
    if (tasks.some((task) => isWanted(task.desired) && !ended.includes(task))) return [];
    if (isJob(service)) return ended;
    // A service's last task is retained if it completed, so that the restart policy decides whether the replica runs again.
    const last = ended.toSorted((a, b) => a.meta.createdAt - b.meta.createdAt).at(-1);
    return last?.status.state === 'complete' ? [last] : [];
  });
}

/** Returns the service without its pending schedule and move. Interrupted runs of jobs are discarded or marked as lost. */
function restoredService(view: View, service: Service, { restore, now }: Restored): Service {
  const { spec } = service;
  // the engine would send a drill's logs to the real collector
  const TaskTemplate = restore.isDrill
    ? compact({ ...spec.TaskTemplate, LogDriver: undefined })
    : spec.TaskTemplate;
  return compact({
    ...service,
    spec: { ...spec, TaskTemplate },
    nextRunAt: undefined,
    moving: undefined,
    // With `runVersion` 0, a scheduled job counts as not having run, and waits for its schedule.
    ...(dropsRun(view, service) && { runVersion: 0 }),
    ...interruptedJob(service, now),
  });
}

/**
 * Returns the fields that mark an unfinished job as lost. The job may have finished after the backup, so it is not repeated. Its retention
 * period restarts at `at`, because the client that awaits the outcome was cut off too. Only one-off jobs (which have a `jobDigest`) and
 * unscheduled jobs that still await an outcome are affected. A job that had already ended keeps its outcome.
 */
function interruptedJob(job: Service, at: number): Pick<Service, 'jobEnd'> {
  const awaitsOutcome =
    hasOutcome(job) && scheduleOf(job.spec) === undefined && jobEndOf(job) === undefined;
  if (job.jobDigest === undefined && !awaitsOutcome) return {};
  const cause = 'the swarm was restored from a backup';
  return { jobEnd: { run: jobRunOf(job), outcome: 'lost', cause, ...jobEndOf(job), at } };
}

/** Returns the volume's record with all its homes (the copies that tasks use) marked as lost, so that its tasks wait for a restore. */
function lostHome(view: View, home: VolumeHome, { volumes }: SwarmRestore): VolumeHome {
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
    // the state may be older than the snapshot
    lastBackupAt: snapshot?.at ?? home.lastBackupAt,
  });
}

/** Returns the cluster's recovery record without pending requests. The restored backup counts as the latest one of state and images. */
function restoredRecovery(
  view: View,
  recovery: Recovery,
  { restore, images, settings }: Restored,
): Recovery {
  const { asOf: at } = restore;
  return compact({
    ...recovery,
    restore,
    // `exported` is the digest of the storage settings in the user's recovery file, the file from which a swarm is restored. A digest
    // that differs from the secret's would cause a warning that the file is outdated.
    exported: storageDigest(settings.text),
    nextRunAt: undefined,
    request: undefined,
    imageRestore: undefined,
    state: compact({
      at,
      secretId: secretIdOf(view, recovery),
      repository: recovery.state?.repository,
    }),
    images: compact({ at, saved: images, test: recovery.images?.test }),
  });
}
