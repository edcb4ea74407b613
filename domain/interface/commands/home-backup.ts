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
import { type Command, command, field, textFields } from './command.ts';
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
  const requireRunnable = ({ TaskTemplate }: ServiceSpec): void =>
    requireCurrent(
      view,
      volumesSavedBy(TaskTemplate).flatMap((name) => view.get('home', name) ?? []),
      nodeId,
    );
  const job = ownJobOf(view, volume);
  const managed = managedJobOf(view, volume);
  if (managed && !job && !Object.values(settings).some(Boolean)) {
    requireRunnable(managed.spec);
    const run = withSpec(managed, withForcedRun(managed.spec), ctx.now);
    return { changes: [...newHistoryChanges(managed.spec), run], result: { id: managed.id } };
  }
  const base = job?.spec ?? emptyJob(jobName(view, volume, 'backup', ctx.newId));
  const spec = withSettings(view, base, body, job);
  if (!body.schedule) requireRunnable(spec);
  // These kinds of backup are refused unless the volume's node is ready and its natswarm is not outdated.
  const isPause = body.maxDowntime || backupPlanOf(spec.TaskTemplate)?.method === 'pause';
  if (isPause || isDirectory(volume) || body.method === 'live') requireStorageNode(view, nodeId);
  if (job !== undefined) {
    const { changes } = serviceUpdate.decide(view, ctx, {
      id: job.id,
      version: job.meta.version,
      spec,
    });
    return {
      changes: [...newHistoryChanges(spec), ...changes],
      result: { id: job.id, warnings: changeWarnings(job.spec, spec) },
    };
  }
  const id = ctx.newId();
  const { changes } = serviceCreate.decide(view, { ...ctx, newId: () => id }, { spec });
  // A new scheduled job waits for its schedule. These fields start its first run now.
  const run: Change = {
    op: 'patch',
    kind: 'service',
    id,
    fields: { runVersion: 1, executedAt: ctx.now },
  };
  const runs = body.schedule ? [] : [run];
  return { changes: [...newHistoryChanges(spec), ...changes, ...runs], result: { id } };
});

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
  const mounts = mountsFor(view, body, (method || before?.method) === 'pause', job);
  const next = withJobSettings(view, spec, { ...body, secret, method }, mounts);
  return body.schedule ? next : withForcedRun(next);
}

/**
 * Returns the mounts of the backup job. With the method `pause`, one freeze also covers the other volumes that the same tasks write to,
 * unless they are excluded or have a job of their own. Each volume keeps the retention that recovery has given it.
 */
function mountsFor(
  view: View,
  { id: volume, keep }: Body,
  isPause: boolean,
  job?: Service,
): readonly Mount[] {
  const present = volumesSavedBy(job?.spec.TaskTemplate);
  if (isPause) {
    const { nodeId } = requireLiveCopy(view, volume);
    const hasNoOtherJob = (id: string): boolean => {
      const own = ownJobOf(view, id);
      return own === undefined || own === job;
    };
    // The volumes that this job could cover: those whose data is only on this node, and that have no other job.
    const eligible = [...view.list('home')]
      .filter((home) => copyOn(home, nodeId)?.state === 'live' && homesOf(home).length === 1)
      .flatMap(({ id }) => (id === volume || hasNoOtherJob(id) ? id : []));
    // A bind-mounted directory may be very large, so it may need the user's consent before its first backup.
    const included = eligible.filter(
      (id) => !view.get('home', id)?.isExcluded && (id === volume || !awaitsConsent(view, id)),
    );
    const group = writtenTogether(included, volumeUses(view)).find((one) => one.includes(volume));
    const retained = present.filter((name) => eligible.includes(name));
    const retentionOf = (name: string): string | undefined => {
      const before = job?.spec.TaskTemplate.ContainerSpec.Mounts?.find(
        ({ Source }) => Source === name,
      );
      const inherited = retentionIn(managedJobOf(view, name), name)?.join();
      // A retention in the request replaces that of the requested volume, so its mount gets no retention of its own.
      return name === volume && keep
        ? undefined
        : (inherited ?? before?.VolumeOptions?.Labels?.[backupLabels.keep]);
    };
    return [...new Set([...retained, volume, ...(group ?? [])])].map((name, i) =>
      jobMount(name, i, retentionOf(name)),
    );
  }
  const others = present.filter((name) => name !== volume);
  if (job && others.length > 0)
    throw refuse(
      `the job ${job.spec.Name} also backs up ${listed(others)} in the same freeze. To use another method, first run "docker service rm ${shellWord(job.spec.Name)}"`,
    );
  return job?.spec.TaskTemplate.ContainerSpec.Mounts ?? [jobMount(volume, 0)];
}
