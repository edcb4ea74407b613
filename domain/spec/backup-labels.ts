import { durationIn } from '../duration.ts';
import type { ServiceSpec, TaskSpec } from '../model/spec.ts';
import { invalid } from './faults.ts';
import { labelOf } from './labels.ts';
import { isVolumeName } from './volume-labels.ts';

/** A backup is a job with these container labels. Its node runs restic in place of a container. */

export const backupLabels = {
  method: 'natswarm.backup',
  keep: 'natswarm.backup.keep',
  service: 'natswarm.backup.service',
  maxDowntime: 'natswarm.backup.max-downtime',
} as const;

/** `stop` copies the files while their users are stopped. The others store a command's output: a file, or a tar archive of the volume. */
const methods = ['stop', 'dump', 'dump-tar'] as const;

export interface BackupPlan {
  readonly volume: string;
  readonly secret: string;
  readonly method: (typeof methods)[number];
  readonly command: readonly string[];
  /** The service in whose container the command runs; by default the only one with the volume. */
  readonly service: string | undefined;
  /** Such as `daily=7`. */
  readonly keep: readonly string[];
  /** How long `stop` may keep the users stopped; 0 for no limit, undefined if it is invalid. */
  readonly maxDowntimeMs: number | undefined;
}

export function backupPlanOf(spec: TaskSpec | undefined): BackupPlan | undefined {
  const { Labels: labels, Mounts, Secrets, Args: command = [] } = spec?.ContainerSpec ?? {};
  const method = labels && methods.find((one) => one === labels[backupLabels.method]);
  if (labels === undefined || method === undefined) return undefined;
  return {
    volume: Mounts?.[0]?.Source ?? '',
    secret: Secrets?.[0]?.SecretName ?? '',
    method,
    command,
    service: labelOf(labels, backupLabels.service),
    keep: (labelOf(labels, backupLabels.keep) ?? 'last=3,daily=7,weekly=4,monthly=6').split(
      /\s*,\s*/,
    ),
    maxDowntimeMs: durationIn(labelOf(labels, backupLabels.maxDowntime) ?? '0s'),
  };
}

/** Returns whether the service is a backup. Throws for an invalid one. */
export function checkBackupLabels({ TaskTemplate, Mode }: ServiceSpec): boolean {
  const { Labels: labels = {}, Mounts = [], Secrets = [] } = TaskTemplate.ContainerSpec;
  if (!Object.values(backupLabels).some((name) => Object.hasOwn(labels, name))) return false;
  const plan = backupPlanOf(TaskTemplate);
  if (plan === undefined)
    throw invalid(`the method of a backup must be one of ${methods.join(', ')}`);
  if (
    Mode.ReplicatedJob?.TotalCompletions !== 1 ||
    Mounts.length !== 1 ||
    Secrets.length !== 1 ||
    !isVolumeName(plan.volume)
  )
    throw invalid(
      'a backup must be a replicated job with one task, one named volume and one secret',
    );
  if ((plan.method === 'stop') !== (plan.command.length === 0))
    throw invalid('a backup needs either the method stop or a dump command');
  if (
    !plan.keep.every((rule) =>
      /^(last|hourly|daily|weekly|monthly|yearly)=[1-9]\d{0,3}$/.test(rule),
    )
  )
    throw invalid(
      'the retention of a backup must be a list such as last=3,hourly=24,daily=7,weekly=4,monthly=6,yearly=2',
    );
  if (plan.maxDowntimeMs === undefined)
    throw invalid(
      'the maximum downtime of a backup must be a duration such as 90s or 5m, or 0s for no limit',
    );
  return true;
}
