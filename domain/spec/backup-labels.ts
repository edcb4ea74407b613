import type { Labels, ServiceSpec, TaskSpec } from '../model/spec.ts';
import { invalid } from './faults.ts';
import { labelOf } from './labels.ts';
import { isVolumeName } from './volume-labels.ts';

/** A backup is a job with these container labels. Its node runs restic in place of a container. */

export const backupLabels = {
  method: 'natswarm.backup',
  keep: 'natswarm.backup.keep',
  service: 'natswarm.backup.service',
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
  return true;
}

/** Other variables could make restic run programs or read files of the node. */
const settingName =
  /^(RESTIC_(REPOSITORY|PASSWORD|REST_USERNAME|REST_PASSWORD)|AWS_(ACCESS_KEY_ID|SECRET_ACCESS_KEY|SESSION_TOKEN|DEFAULT_REGION)|(B2|AZURE)_ACCOUNT_(ID|NAME|KEY|SAS))$/;

/** Reads restic's environment from a secret. Each volume has its own repository, so backups do not lock each other out. Errors never quote the text. */
export function resticEnvironment(text: string, volume: string): Labels {
  const env: Record<string, string> = {};
  for (const [i, line] of text.split('\n').entries()) {
    if (/^\s*(#|$)/.test(line)) continue;
    const [, name = '', value = ''] = /^(?:export )?(\w+) ?=([^\0]*)$/.exec(line.trim()) ?? [];
    if (!settingName.test(name))
      throw invalid(
        `line ${i + 1} of the secret must set RESTIC_REPOSITORY, RESTIC_PASSWORD or a storage credential, as NAME=VALUE`,
      );
    env[name] = value.trim().replace(/^(["'])(.*)\1$/, '$2');
  }
  const { RESTIC_REPOSITORY: base = '', RESTIC_PASSWORD: password } = env;
  if (!password || !/^(\/|(s3|rest|b2|azure):|sftp:[\w/])/.test(base))
    throw invalid(
      'the secret must set RESTIC_PASSWORD, and RESTIC_REPOSITORY to an absolute path or an s3:, rest:, sftp:, b2: or azure: location',
    );
  const separator = /^(b2|azure):[^:]*$/.test(base) ? ':' : '/';
  return { ...env, RESTIC_REPOSITORY: base.replace(/\/$/, '') + separator + volume };
}
