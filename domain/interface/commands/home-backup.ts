import { awaitsConsent, managedJobOf, ownJobOf } from '../../volumes/backups/backup.ts';
import {
  emptyJob,
  withForcedRun,
  jobMount,
  jobName,
  withJobSettings,
} from '../../volumes/backups/backup-job.ts';
import { daemonFault } from '../../common/errors.ts';
import type { Service } from '../../model/objects.ts';
import { isRecoveryOn, recoveryOf } from '../../model/recovery.ts';
import type { Mount, ServiceSpec } from '../../model/spec.ts';
import { withSpec } from '../../orchestration/planners/next-version.ts';
import type { FieldsOf } from '../../common/read-fields.ts';
import { requireNoDrill } from '../../volumes/recovery/drill.ts';
import { shellWord } from '../../common/shell.ts';
import { backupLabels, backupPlanOf, volumesSavedBy } from '../../spec/labels/backup.ts';
import { never, scheduleLabel } from '../../spec/labels/schedule.ts';
import type { Change } from '../../store/changes.ts';
import { homesOf } from '../../store/homes.ts';
import type { View } from '../../store/view.ts';
import { retentionIn } from '../../orchestration/volume-placement/backup-terms.ts';
import { copyOn, putHome } from '../../orchestration/volume-placement/copies.ts';
import { isDirectory } from '../../orchestration/volume-placement/directories.ts';
import { volumeUses, writtenTogether } from '../../orchestration/volume-placement/mounts.ts';
import { listed } from '../../common/words.ts';
import {
  type Command,
  type CommandContext,
  command,
  type Decision,
  field,
  textFields,
} from './command.ts';
import {
  refuse,
  requireHome,
  requireLiveCopy,
  requireNamed,
  requireStorageNode,
} from './home-checks.ts';
import { requireCurrent } from './home-transfer.ts';
import { serviceCreate, serviceUpdate } from './service.ts';

const backupFields = {
  id: field.id,
  newHistory: field.flag,
  ...textFields('maxDowntime', 'schedule', 'secret', 'method', 'command', 'service', 'keep'),
} as const;
type Body = FieldsOf<typeof backupFields>;

/**
 * Serves `natswarm volume backup`, and returns the `{id}` of the backup job. A `home` is the swarm's record of a local volume.
 * A volume can have two backup jobs: its own job, which this command creates, and a managed job from `natswarm recovery enable`.
 * The cases, in order:
 * - The request has no settings, and the volume has only a managed job: that job runs now.
 * - The volume has its own job: that job gets the request's settings, and keeps the settings that the request omits.
 * - Otherwise the volume's own job is created.
 * In the last two cases, the job also runs now, unless the request has a `schedule`.
 */
export const homeBackup: Command = command('home.backup', backupFields, (view, ctx, body) => {
  requireNoDrill(view);
  const { id: volume, newHistory: isNewHistory, ...settings } = body;
  const { nodeId } = requireLiveCopy(view, volume);
  // An anonymous volume may get its name only when its present container ends, and cannot be read before.
  requireNamed(view, volume, nodeId);
  // A history is the series of snapshots of the same data. `newHistory` starts a new history for all of the job's volumes. A run fails
  // as a whole, so the user's consent for one volume at a time would never let a run succeed.
  const newHistoryChanges = ({ TaskTemplate }: ServiceSpec): readonly Change[] =>
    isNewHistory ? volumesSavedBy(TaskTemplate).map((name) => newHistory(view, name, ctx.now)) : [];

  const ownJob = ownJobOf(view, volume);
  const managedJob = managedJobOf(view, volume);
  const hasSettings = Object.values(settings).some(Boolean);
  if (managedJob && !ownJob && !hasSettings) {
    const { id, spec } = managedJob;
    requireRunnable(view, spec, nodeId);
    const run = withSpec(managedJob, withForcedRun(spec), ctx.now);
    return { changes: [...newHistoryChanges(spec), run], result: { id } };
  }

  const baseSpec = ownJob?.spec ?? emptyJob(jobName(view, volume, 'backup', ctx.newId));
  const spec = withSettings(view, baseSpec, body, ownJob);
  if (!body.schedule) requireRunnable(view, spec, nodeId);
  // These kinds of backup are refused unless the volume's node is ready and its natswarm is not outdated.
  const isPause = body.maxDowntime || backupPlanOf(spec.TaskTemplate)?.method === 'pause';
  if (isPause || isDirectory(volume) || body.method === 'live') requireStorageNode(view, nodeId);
  const { changes, result } = ownJob
    ? updateJob(view, ctx, ownJob, spec)
    : createJob(view, ctx, spec, { runsNow: !body.schedule });
  return { changes: [...newHistoryChanges(spec), ...changes], result };
});

/** Throws if one of the job's volumes has an outdated copy on this node. */
function requireRunnable(view: View, { TaskTemplate }: ServiceSpec, nodeId: string): void {
  const homes = volumesSavedBy(TaskTemplate).flatMap((name) => view.get('home', name) ?? []);
  requireCurrent(view, homes, nodeId);
}

function updateJob(view: View, ctx: CommandContext, job: Service, spec: ServiceSpec): Decision {
  const { id, meta } = job;
  const { changes } = serviceUpdate.decide(view, ctx, { id, version: meta.version, spec });
  return { changes, result: { id, warnings: changeWarnings(job.spec, spec) } };
}

function createJob(
  view: View,
  ctx: CommandContext,
  spec: ServiceSpec,
  { runsNow }: { readonly runsNow: boolean },
): Decision {
  const id = ctx.newId();
  const { changes } = serviceCreate.decide(view, { ...ctx, newId: () => id }, { spec });
  if (!runsNow) return { changes, result: { id } };
  // A new scheduled job waits for its schedule. These fields start its first run now.
  const fields = { runVersion: 1, executedAt: ctx.now };
  return { changes: [...changes, { op: 'patch', kind: 'service', id, fields }], result: { id } };
}

/** Warns if the request changes how a scheduled job backs up, because that also applies to its later runs. */
function changeWarnings(before: ServiceSpec, after: ServiceSpec): readonly string[] {
  const [old, next] = [before, after].map(({ TaskTemplate }) => {
    const { method, command = [], secret } = backupPlanOf(TaskTemplate) ?? {};
    return JSON.stringify([method, command, secret]);
  });
  const isScheduled = before.Labels[scheduleLabel] !== never;
  return isScheduled && old !== next
    ? [
        `this changes the job ${after.Name}: its scheduled runs use the new method, command and secret too`,
      ]
    : [];
}

/** Lets the next backup start a new history, although the repository has snapshots of other data, or is gone. */
function newHistory(view: View, volume: string, now: number): Change {
  const copy = requireLiveCopy(view, volume);
  requireStorageNode(view, copy.nodeId);
  return putHome({ ...requireHome(view, volume), newHistoryAt: now });
}

/** Returns the job's spec with the request's settings. Without `schedule`, the spec also forces a run. */
function withSettings(view: View, spec: ServiceSpec, body: Body, job?: Service): ServiceSpec {
  const before = backupPlanOf(spec.TaskTemplate);
  const recoverySecret = isRecoveryOn(view) ? recoveryOf(view)?.settings.secret : undefined;
  const secret = body.secret || before?.secret || recoverySecret;
  if (!secret)
    throw daemonFault(
      'InvalidArgument',
      'the first backup of a volume needs a secret (--secret), or run "natswarm recovery enable"',
    );
  // '' keeps an existing job's method. A new job defaults to `pause`, which freezes the containers that write to the volume.
  const method = body.method || (before ? '' : 'pause');
  const isPause = (method || before?.method) === 'pause';
  const mounts = isPause ? pauseMounts(view, body, job) : singleVolumeMounts(body.id, job);
  const next = withJobSettings(view, spec, { ...body, secret, method }, mounts);
  return body.schedule ? next : withForcedRun(next);
}

/** Returns the mounts of a job with any method but `pause`. Such a job backs up one volume, so this throws if the job covers others. */
function singleVolumeMounts(volume: string, job: Service | undefined): readonly Mount[] {
  const otherVolumes = volumesSavedBy(job?.spec.TaskTemplate).filter((name) => name !== volume);
  if (job && otherVolumes.length > 0)
    throw refuse(
      `the job ${job.spec.Name} also backs up ${listed(otherVolumes)} in the same freeze. To use another method, first run "docker service rm ${shellWord(job.spec.Name)}"`,
    );
  return job?.spec.TaskTemplate.ContainerSpec.Mounts ?? [jobMount(volume, 0)];
}

/**
 * Returns the mounts of a job with the method `pause`. One freeze also covers the other volumes that the same tasks write to,
 * unless they are excluded or have a job of their own.
 */
function pauseMounts(
  view: View,
  { id: volume, keep }: Body,
  job: Service | undefined,
): readonly Mount[] {
  const savedSoFar = volumesSavedBy(job?.spec.TaskTemplate);
  const eligible = volumesEligibleFor(view, volume, job);
  const mayBeAdded = (name: string): boolean => {
    if (view.get('home', name)?.isExcluded) return false;
    // A bind-mounted directory may be very large, so it may need the user's consent before its first backup.
    return name === volume || !awaitsConsent(view, name);
  };
  const groups = writtenTogether(eligible.filter(mayBeAdded), volumeUses(view));
  const frozenTogether = groups.find((group) => group.includes(volume)) ?? [];
  const stillSaved = savedSoFar.filter((name) => eligible.includes(name));
  const names = new Set([...stillSaved, volume, ...frozenTogether]);
  return [...names].map((name, position) => {
    const retention = retentionOf(view, name, job);
    // A retention in the request replaces that of the requested volume, so its mount gets no retention of its own.
    return jobMount(name, position, name === volume && keep ? undefined : retention);
  });
}

/** Returns the volumes that the job of `volume` could cover: those whose data is only on the same node, and that have no other job. */
function volumesEligibleFor(view: View, volume: string, job: Service | undefined): string[] {
  const { nodeId } = requireLiveCopy(view, volume);
  const hasNoOtherJob = (name: string): boolean => {
    const itsJob = ownJobOf(view, name);
    return itsJob === undefined || itsJob === job;
  };
  return [...view.list('home')]
    .filter((home) => copyOn(home, nodeId)?.state === 'live' && homesOf(home).length === 1)
    .map(({ id }) => id)
    .filter((name) => name === volume || hasNoOtherJob(name));
}

/** Returns the retention that recovery has given the volume, or else the one that its mount in this job has. */
function retentionOf(view: View, volume: string, job: Service | undefined): string | undefined {
  const mount = job?.spec.TaskTemplate.ContainerSpec.Mounts?.find((one) => one.Source === volume);
  const fromRecovery = retentionIn(managedJobOf(view, volume), volume)?.join();
  return fromRecovery ?? mount?.VolumeOptions?.Labels?.[backupLabels.keep];
}
