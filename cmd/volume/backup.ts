import { bytes } from '../../dashboard/model/words.ts';
import { compareText } from '../../domain/ids.ts';
import { type ApiService, type ApiTask, filtered } from '../../domain/model/docker-api.ts';
import type { TaskSpec } from '../../domain/model/spec.ts';
import { backupPlanOf } from '../../domain/spec/backup-labels.ts';
import { columns } from '../columns.ts';
import type { VolumeClient } from './client.ts';
import type { VolumeOptions } from './options.ts';

function methodIn({ stop, dump, dumpTar }: VolumeOptions): string | undefined {
  return stop ? 'stop' : ((dump && 'dump') ?? (dumpTar && 'dump-tar'));
}

export async function backUp(
  client: VolumeClient,
  name: string,
  options: VolumeOptions,
): Promise<string> {
  const { secret, schedule, keep, service, dump, dumpTar, maxDowntime, newHistory } = options;
  const settings = { secret, schedule, keep, service, maxDowntime, newHistory };
  const id = await client.send('volume.backup', {
    id: name,
    ...settings,
    method: methodIn(options),
    command: dump ?? dumpTar,
  });
  const { Spec, JobStatus } = await client.get<ApiService>(`/services/${id}`);
  if (schedule !== undefined)
    return `Scheduled the job ${Spec.Name}. Test it now with "natswarm volume backup ${name}".`;
  const stops = backupPlanOf(Spec.TaskTemplate as TaskSpec)?.method === 'stop';
  const phases: Readonly<Record<string, string>> = {
    preparing: stops ? 'copying while its services run' : 'opening the repository',
    starting: stops ? 'stopping its services and copying the changes' : 'backing up',
    running: 'removing expired backups',
  };
  const path = filtered('/tasks', { service: [id] });
  return client.interruptible('backup', name, () =>
    client.poll(
      () => client.get<readonly ApiTask[]>(path),
      (tasks) => {
        const states = tasks
          .filter(
            ({ JobIteration }) =>
              (JobIteration?.Index ?? 0) >= (JobStatus?.JobIteration?.Index ?? 0),
          )
          .toSorted((a, b) => compareText(a.CreatedAt, b.CreatedAt))
          .map(({ Status }) => Status);
        // a task that was shut down has a successor, unless a user has cancelled it
        const { State = '', Err } =
          states.find((one) => one.State !== 'shutdown') ?? states[0] ?? {};
        if (State === 'shutdown') throw new Error(`the backup of ${name} was cancelled`);
        if (State === 'failed' || State === 'rejected')
          throw new Error(`the backup of ${name} failed: ${Err}`);
        if (State === 'complete') {
          if (Err) client.warn(Err);
          return `Backed up ${name}.`;
        }
        if (Err ?? phases[State]) client.progress(`${name}: ${Err ?? phases[State]}`);
        return undefined;
      },
    ),
  );
}

export async function listSnapshots(
  client: VolumeClient,
  name: string,
  { secret, node, format }: VolumeOptions,
): Promise<string> {
  const snapshots = await client.call('volume.snapshots', { id: name, secret, node });
  if (format === 'json') return JSON.stringify(snapshots);
  const rows = snapshots.map(({ ID, Time, Method, Size, History, Current }) => [
    ID.slice(0, 8),
    Time.slice(0, 19).replace('T', ' '),
    Method,
    Size === undefined ? '?' : bytes(Size),
    History + (Current ? ' (current)' : ''),
  ]);
  return columns([['ID', 'TIME (UTC)', 'METHOD', 'SIZE', 'HISTORY'], ...rows]).join('\n');
}
