import { daemonFault } from '../errors.ts';
import { copiesLevel } from '../format/levels.ts';
import type { ServiceSpec } from '../model/spec.ts';
import { backupLabels, backupPlanOf } from '../spec/backup-labels.ts';
import { never, scheduleLabel } from '../spec/schedule-labels.ts';
import type { Change } from '../store/changes.ts';
import type { Context, View } from '../store/view.ts';
import { backupJobOf, repositorySecret } from '../volumes/backup.ts';
import { putHome } from '../volumes/copies.ts';
import type { FieldsOf } from '../read-fields.ts';
import { type Command, command, field, textFields } from './command.ts';
import { requireFeature } from './feature.ts';
import { requireHome, requireLiveCopy, requireStorageNode } from './home-checks.ts';
import { serviceCreate, serviceUpdate } from './service.ts';

const backupFields = {
  id: field.id,
  newHistory: field.flag,
  ...textFields('maxDowntime', 'schedule', 'secret', 'method', 'command', 'service', 'keep'),
} as const;
type Body = FieldsOf<typeof backupFields>;

/**
 * Returns `{id}` of the job. Creates or changes the
 * volume's backup job; absent settings stay. Without `schedule`, it also runs the job now.
 */
export const homeBackup: Command = command('home.backup', backupFields, (view, ctx, body) => {
  const { nodeId } = requireLiveCopy(view, body.id);
  if (body.maxDowntime) requireStorageNode(view, nodeId, copiesLevel);
  const history = body.newHistory ? [newHistory(view, body.id, ctx.now)] : [];
  const job = backupJobOf(view, body.id);
  const spec = withSettings(view, job?.spec ?? newJob(view, body.id, ctx), body);
  if (job !== undefined) {
    const { changes } = serviceUpdate.decide(view, ctx, {
      id: job.id,
      version: job.meta.version,
      spec,
    });
    return {
      changes: [...history, ...changes],
      result: { id: job.id, warnings: changeWarnings(job.spec, spec) },
    };
  }
  const id = ctx.newId();
  const { changes } = serviceCreate.decide(view, { ...ctx, newId: () => id }, { spec });
  const run: Change = {
    op: 'patch',
    kind: 'service',
    id,
    fields: { runVersion: 1, executedAt: ctx.now },
  };
  const runs = body.schedule ? [] : [run];
  return { changes: [...history, ...changes, ...runs], result: { id } };
});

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

/** Lets the next backup begin beside the snapshots of other data, or in place of a repository that is gone. */
function newHistory(view: View, volume: string, now: number): Change {
  const copy = requireLiveCopy(view, volume);
  requireFeature(view, copiesLevel, 'backup histories');
  requireStorageNode(view, copy.nodeId, copiesLevel);
  return putHome({ ...requireHome(view, volume), newHistoryAt: now });
}

function newJob(view: View, volume: string, ctx: Context): ServiceSpec {
  const name = `${volume.replaceAll('.', '-').slice(0, 48)}-backup`;
  return {
    Name: view.serviceByName(name) ? `${name}-${ctx.newId().slice(0, 6)}` : name,
    Labels: { [scheduleLabel]: never },
    Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } },
    TaskTemplate: {
      // shown in lists, and never pulled
      ContainerSpec: {
        Image: 'natswarm.invalid/backup',
        Mounts: [{ Type: 'volume', Source: volume, Target: '/volume', ReadOnly: true }],
      },
      RestartPolicy: { Condition: 'on-failure', MaxAttempts: 2, Delay: 60e9 },
      ForceUpdate: 0,
    },
  };
}

function withSettings(view: View, spec: ServiceSpec, body: Body): ServiceSpec {
  const { TaskTemplate: task } = spec;
  const before = backupPlanOf(task);
  const { schedule, command: dump, method } = body;
  const secretName = body.secret || before?.secret;
  if (!secretName || !(method || before))
    throw daemonFault(
      'InvalidArgument',
      'the first backup of a volume needs a secret (--secret) and a method (--stop, --dump or --dump-tar)',
    );
  const secret = repositorySecret(view, secretName);
  const labels = Object.entries(backupLabels).flatMap(([name, label]) => {
    const value = body[name as keyof typeof backupLabels];
    return value ? [[label, value] as const] : [];
  });
  const ContainerSpec = {
    ...task.ContainerSpec,
    Labels: { ...task.ContainerSpec.Labels, ...Object.fromEntries(labels) },
    Secrets: [
      {
        SecretID: secret.id,
        SecretName: secret.name,
        File: { Name: 'restic', UID: '0', GID: '0', Mode: 0o400 },
      },
    ],
    ...((method || dump) && { Args: dump ? ['sh', '-c', dump] : [] }),
  };
  return {
    ...spec,
    Labels: { ...spec.Labels, ...(schedule && { [scheduleLabel]: schedule }) },
    TaskTemplate: { ...task, ContainerSpec, ForceUpdate: task.ForceUpdate + (schedule ? 0 : 1) },
  };
}
