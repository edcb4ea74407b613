import { compareText } from '../../domain/ids.ts';
import { groupBy } from '../../domain/maps.ts';

interface OfRun {
  readonly JobIteration?: { readonly Index?: number };
}

/** A service in the API, listed with `status=true`. */
export interface ShownService {
  readonly ID: string;
  readonly Version: { readonly Index: number };
  readonly Spec: {
    readonly Name: string;
    readonly Labels?: Readonly<Record<string, string>>;
    readonly Mode?: {
      readonly ReplicatedJob?: { readonly TotalCompletions?: number };
      readonly GlobalJob?: object;
    };
    readonly TaskTemplate?: { readonly RestartPolicy?: { readonly Condition?: string } };
  };
  readonly ServiceStatus?: {
    readonly RunningTasks: number;
    readonly DesiredTasks: number;
    readonly CompletedTasks?: number;
  };
  readonly JobStatus?: OfRun;
  readonly UpdateStatus?: { readonly State?: string; readonly Message?: string };
}

/** A task in the API. */
export interface ShownTask extends OfRun {
  readonly ServiceID: string;
  readonly Slot?: number;
  readonly NodeID?: string;
  readonly CreatedAt: string;
  readonly Status: { readonly State: string; readonly Message?: string; readonly Err?: string };
}

export interface ServiceProgress {
  readonly state: 'done' | 'waiting' | 'failed';
  readonly text: string;
}

const failures = ['failed', 'rejected'];

/** How far a service is with what its spec wants. `tasks` are its own. */
export function progressOf(service: ShownService, tasks: readonly ShownTask[]): ServiceProgress {
  const { Spec: spec, UpdateStatus: update = {}, ServiceStatus: status } = service;
  const { RunningTasks: running = 0, DesiredTasks: wanted = 0, CompletedTasks = 0 } = status ?? {};
  const { ReplicatedJob: job, GlobalJob: globalJob } = spec.Mode ?? {};
  if (spec.Labels?.['natswarm.schedule'] !== undefined)
    return { state: 'done', text: 'runs at its times' };
  const slots = slotsOf(tasks.filter((task) => runOf(task) === runOf(service.JobStatus)));
  const latest = slots.flatMap((slot) => slot.slice(0, 1));
  const isOnce = spec.TaskTemplate?.RestartPolicy?.Condition === 'none';
  const failed = latest.find(({ Status: { State } }) => failures.includes(State));
  const reason = reasonOf(slots);
  if (isOnce && failed !== undefined) return { state: 'failed', text: `failed${reason}` };
  if (job !== undefined || globalJob !== undefined) {
    const total = job === undefined ? CompletedTasks + wanted : (job.TotalCompletions ?? 1);
    const isDone = CompletedTasks >= total;
    const text = `${CompletedTasks}/${total} complete`;
    return isDone ? { state: 'done', text } : { state: 'waiting', text: text + reason };
  }
  if (/^(?:paused|rollback_paused|rollback_completed)$/.test(update.State ?? ''))
    return { state: 'failed', text: update.Message ?? `update ${update.State}` };
  const ended = latest.filter(({ Status: { State } }) => State === 'complete').length;
  const text = `${running}/${wanted} running${ended > 0 ? `, ${ended} complete` : ''}`;
  const isUpdating = /^(?:updating|rollback_started)$/.test(update.State ?? '');
  if (!isUpdating && running + (canEnd(spec) ? ended : 0) >= wanted) return { state: 'done', text };
  return { state: 'waiting', text: `${text}${isUpdating ? ', updating' : ''}${reason}` };
}

/** Of a job, only the tasks of its last run count. */
const runOf = (one: OfRun | undefined): number => one?.JobIteration?.Index ?? 0;

/** Whether a task that ended well is left as it is. */
const canEnd = ({ TaskTemplate: task }: ShownService['Spec']): boolean =>
  /^(?:none|on-failure)$/.test(task?.RestartPolicy?.Condition ?? '');

/** The tasks of each slot, the newest first. */
function slotsOf(tasks: readonly ShownTask[]): readonly (readonly ShownTask[])[] {
  const sorted = tasks.toSorted((a, b) => compareText(b.CreatedAt, a.CreatedAt));
  return [...groupBy(sorted, (task) => task.Slot || task.NodeID).values()];
}

/** Why a task does not run: what it waits for, or how the one before it has failed. */
function reasonOf(slots: readonly (readonly ShownTask[])[]): string {
  const late = slots
    .filter(([latest]) => latest?.Status.State !== 'running')
    .flatMap((slot) => slot.slice(0, 2))
    .find(({ Status: { Err = '' } }) => Err !== '');
  return late === undefined ? '' : ` (${late.Status.Err})`;
}
