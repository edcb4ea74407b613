import type { Mount, SecretReference, ServiceSpec } from '../../model/spec.ts';
import { backupLabels } from '../../spec/labels/backup.ts';
import { never, scheduleLabel } from '../../spec/labels/schedule.ts';
import type { View } from '../../store/view.ts';
import { repositorySecret } from './backup.ts';
import { plainName } from '../../orchestration/volume-placement/directories.ts';

/** Builds the service specs of backup jobs. A backup job is a replicated job whose task backs up the volumes that it mounts. */

/** Changes to a backup job's settings. An absent or empty setting keeps its value. */
export type JobSettings = {
  readonly [Name in keyof typeof backupLabels | 'schedule' | 'command']?: string | undefined;
} & { readonly secret: string };

/** The placeholder image of backup jobs. It is shown in lists and never pulled. */
export const noImage = 'natswarm.invalid/backup';

/**
 * Returns an unused service name for a job, built from the volume's name and the job's purpose.
 * @param taken the lower-case names of further jobs of the same decision
 */
export function jobName(
  view: View,
  volume: string,
  purpose: string,
  newId: () => string,
  taken: ReadonlySet<string> = new Set(),
): string {
  const name = `${plainName(volume).replaceAll('.', '-').slice(0, 48)}-${purpose}`;
  const isTaken = view.serviceByName(name) !== undefined || taken.has(name.toLowerCase());
  return isTaken ? `${name}-${newId().slice(0, 6)}` : name;
}

/** Returns the spec of a backup job without volumes or settings. With the schedule `never`, it runs only when it is forced to. */
export const emptyJob = (Name: string): ServiceSpec => ({
  Name,
  Labels: { [scheduleLabel]: never },
  Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } },
  TaskTemplate: {
    ContainerSpec: { Image: noImage },
    RestartPolicy: { Condition: 'on-failure', MaxAttempts: 2, Delay: 60e9 },
    ForceUpdate: 0,
  },
});

/**
 * Returns the read-only mount by which a job refers to one of its volumes.
 * @param keep the volume's own retention
 */
export const jobMount = (Source: string, index: number, keep?: string): Mount => ({
  Type: 'volume',
  Source,
  Target: index === 0 ? '/volume' : `/volume-${index + 1}`,
  ReadOnly: true,
  ...(keep && { VolumeOptions: { Labels: { [backupLabels.keep]: keep } } }),
});

export function secretReference(view: View, name: string, file: string): SecretReference {
  const secret = repositorySecret(view, name);
  const File = { Name: file, UID: '0', GID: '0', Mode: 0o400 };
  return { SecretID: secret.id, SecretName: secret.name, File };
}

export function withJobSettings(
  view: View,
  spec: ServiceSpec,
  settings: JobSettings,
  Mounts: readonly Mount[],
): ServiceSpec {
  const { TaskTemplate: task } = spec;
  const { schedule, command, method, secret } = settings;
  const labels = Object.entries(backupLabels).flatMap(([name, label]) => {
    const value = settings[name as keyof typeof backupLabels];
    return value ? [[label, value] as const] : [];
  });
  const ContainerSpec = {
    ...task.ContainerSpec,
    Labels: { ...task.ContainerSpec.Labels, ...Object.fromEntries(labels) },
    Mounts,
    Secrets: [secretReference(view, secret, 'restic')],
    ...((method || command) && { Args: command ? ['sh', '-c', command] : [] }),
  };
  return {
    ...spec,
    Labels: { ...spec.Labels, ...(schedule && { [scheduleLabel]: schedule }) },
    TaskTemplate: { ...task, ContainerSpec },
  };
}

/** Returns the spec with `ForceUpdate` incremented, so that an update to it runs the job immediately. */
export const withForcedRun = (spec: ServiceSpec): ServiceSpec => ({
  ...spec,
  TaskTemplate: { ...spec.TaskTemplate, ForceUpdate: spec.TaskTemplate.ForceUpdate + 1 },
});
