import { durationIn } from '../../common/duration.ts';
import type { Task } from '../../model/objects.ts';
import type { Labels, ServiceSpec, TaskSpec } from '../../model/spec.ts';
import { invalid } from '../faults.ts';
import { labelOf } from './read.ts';
import { isVolumeName } from './volume.ts';

/** A backup is a job with these container labels. Its node runs restic in place of a container. */

export const backupLabels = {
  method: 'natswarm.backup',
  keep: 'natswarm.backup.keep',
  service: 'natswarm.backup.service',
  maxDowntime: 'natswarm.backup.max-downtime',
} as const;

/**
 * `pause` and `stop` copy the volume's files while the containers that use the volume are frozen or stopped. `live` copies the files while
 * those containers run. `dump` stores a command's output as a file, and `dump-tar` a command's output that is a tar archive of the volume.
 */
export const backupMethods = ['pause', 'stop', 'live', 'dump', 'dump-tar'] as const;
export type BackupMethod = (typeof backupMethods)[number];

/** Reports whether the method copies the volume's files, rather than storing a command's output. */
export const copiesFiles = (method: string | undefined): boolean =>
  method === 'pause' || method === 'stop' || method === 'live';

/** The default retention policy. Each comma-separated item is a "keep rule", like restic's `--keep-daily 7`. */
export const defaultKeep = 'last=3,daily=7,weekly=4,monthly=6';
export const keepForm = 'a list such as last=3,hourly=24,daily=7,weekly=4,monthly=6,yearly=2';
export const keepRulesIn = (text: string): readonly string[] => text.split(/(?:(?<!\s)\s+)?,\s*/);
export const isKeepRule = (rule: string): boolean =>
  /^(last|hourly|daily|weekly|monthly|yearly)=[1-9]\d{0,3}$/.test(rule);

/** What a backup job does, as read from its task spec. */
export interface BackupPlan {
  /** The first of `volumes`. */
  readonly volume: string;
  /** The volumes to back up. Only `pause` allows several, which share one freeze. A label on a mount gives its volume its own retention. */
  readonly volumes: readonly { readonly name: string; readonly keep: readonly string[] }[];
  readonly secret: string;
  readonly method: BackupMethod;
  readonly command: readonly string[];
  /** The service in whose container the command runs; by default the only one with the volume. */
  readonly service: string | undefined;
  /** The retention rules, such as `daily=7`. */
  readonly keep: readonly string[];
  /** How long the users may be frozen or stopped; 0 for no limit, undefined if it is invalid. */
  readonly maxDowntimeMs: number | undefined;
}

/** Reads what a backup job has to do from its task spec. Returns undefined if the spec is not that of a backup. */
export function backupPlanOf(spec: TaskSpec | undefined): BackupPlan | undefined {
  const { Labels: labels, Mounts, Secrets, Args: command = [] } = spec?.ContainerSpec ?? {};
  const method = labels && backupMethods.find((one) => one === labels[backupLabels.method]);
  if (labels === undefined || method === undefined) return undefined;
  const keep = labelOf(labels, backupLabels.keep) ?? defaultKeep;
  const keepRulesOfMount = (mountLabels: Labels = {}): readonly string[] =>
    keepRulesIn(labelOf(mountLabels, backupLabels.keep) ?? keep);
  const defaultMaxDowntime = method === 'pause' ? '30s' : '0s';
  const maxDowntime = labelOf(labels, backupLabels.maxDowntime) ?? defaultMaxDowntime;
  return {
    volume: Mounts?.[0]?.Source ?? '',
    volumes: (Mounts ?? []).map(({ Source: name = '', VolumeOptions }) => ({
      name,
      keep: keepRulesOfMount(method === 'pause' ? VolumeOptions?.Labels : undefined),
    })),
    secret: Secrets?.[0]?.SecretName ?? '',
    method,
    command,
    service: labelOf(labels, backupLabels.service),
    keep: keepRulesIn(keep),
    maxDowntimeMs: durationIn(maxDowntime),
  };
}

/**
 * Reports whether a backup has failed in a way that a retry would only repeat. The node reports that with `status.isFinal`. The flag counts
 * only for backups, because a node could otherwise keep any service from being restarted elsewhere.
 */
export const hasFailedForGood = ({ spec, status }: Pick<Task, 'spec' | 'status'>): boolean =>
  status.isFinal === true && backupPlanOf(spec) !== undefined;

/** Returns the volumes that a backup job covers, or none for any other service. */
export const volumesSavedBy = (spec: TaskSpec | undefined): readonly string[] =>
  backupPlanOf(spec)?.volumes.map(({ name }) => name) ?? [];

/** Throws if a service has backup labels on its container, but is not a valid backup job. */
export function checkBackupLabels({ TaskTemplate, Mode }: ServiceSpec): void {
  const { Labels: labels = {}, Secrets = [] } = TaskTemplate.ContainerSpec;
  if (!Object.values(backupLabels).some((name) => Object.hasOwn(labels, name))) return;
  const plan = backupPlanOf(TaskTemplate);
  if (plan === undefined)
    throw invalid(
      `the method of a backup must be one of ${backupMethods.join(', ')}. To configure a volume's backup, put the label on the volume, in a Compose file in the top-level "volumes"`,
    );
  const hasOneTask = Mode.ReplicatedJob?.TotalCompletions === 1;
  if (!hasOneTask || Secrets.length !== 1 || !hasValidVolumes(plan))
    throw invalid(
      'a backup must be a replicated job with one task, one named volume and one secret',
    );
  const needsCommand = !copiesFiles(plan.method);
  const hasCommand = plan.command.length > 0;
  if (hasCommand !== needsCommand)
    throw invalid('a backup needs either the method pause, stop or live, or a dump command');
  if (![plan, ...plan.volumes].every(({ keep }) => keep.every(isKeepRule)))
    throw invalid(`the retention of a backup must be ${keepForm}`);
  if (plan.maxDowntimeMs === undefined)
    throw invalid(
      'the maximum downtime of a backup must be a duration such as 90s or 5m, or 0s for no limit',
    );
}

/** Reports whether a backup has the named volumes that its method takes: one or more distinct ones for `pause`, and else exactly one. */
function hasValidVolumes({ method, volumes }: BackupPlan): boolean {
  const names = volumes.map(({ name }) => name);
  if (!names.every(isVolumeName)) return false;
  if (method !== 'pause') return names.length === 1;
  return names.length > 0 && new Set(names).size === names.length;
}
