import { compareText } from '../ids.ts';
import { groupBy } from '../maps.ts';
import { convergenceOf, isUpdatePaused, taskCounts } from '../model/convergence.ts';
import type { ApiService, ApiTask } from '../model/docker-api.ts';
import { isDeadRoute } from '../proxy/ports.ts';
import { mayFinish } from '../spec/compose-labels.ts';

export interface ServiceProgress {
  readonly state: 'done' | 'waiting' | 'failed';
  readonly text: string;
}

const failures = ['failed', 'rejected'];

/** How far a service is with what its spec wants. `tasks` are its own. */
export function progressOf(
  service: ApiService,
  tasks: readonly ApiTask[],
  isRollback = false,
): ServiceProgress {
  const { Spec: spec, UpdateStatus: update } = service;
  const { running, desired } = taskCounts(service);
  if (spec.Labels?.['natswarm.schedule'] !== undefined) return { state: 'done', text: 'scheduled' };
  const slots = slotsOf(tasks.filter((task) => runOf(task) === runOf(service.JobStatus)));
  const latest = slots.flatMap((slot) => slot.slice(0, 1));
  const isOnce = spec.TaskTemplate.RestartPolicy?.Condition === 'none';
  const failed = latest.find(({ Status: { State } }) => failures.includes(State));
  const reason = reasonOf(slots);
  if (isOnce && failed !== undefined) return { state: 'failed', text: `failed${reason}` };
  if (spec.Mode.ReplicatedJob ?? spec.Mode.GlobalJob) {
    const text = `${running}/${desired} complete`;
    return running >= desired ? { state: 'done', text } : { state: 'waiting', text: text + reason };
  }
  if (isUpdatePaused(update?.State) || (update?.State === 'rollback_completed' && !isRollback))
    return { state: 'failed', text: update?.Message ?? `update ${update?.State}` };
  const dead = latest.find(
    ({ Status }) => Status.State === 'starting' && isDeadRoute(Status.Err ?? ''),
  );
  if (dead !== undefined && !isRollback) return { state: 'failed', text: dead.Status.Err ?? '' };
  const ended = latest.filter(({ Status: { State } }) => State === 'complete').length;
  const text = `${running}/${desired} running${ended > 0 ? `, ${ended} complete` : ''}`;
  const phase = convergenceOf(update?.State, running + (canEnd(spec) ? ended : 0) >= desired);
  const warning = latest.find(({ Status: { State, Err } }) => State === 'running' && Err)?.Status
    .Err;
  const remark = warning === undefined ? '' : ` (${warning})`;
  if (phase === 'converged' || phase === 'rolled back')
    return { state: 'done', text: text + remark };
  return {
    state: 'waiting',
    text: text + (phase === 'converging' ? '' : ', updating') + (reason || remark),
  };
}

/** Of a job, only the tasks of its last run count. */
const runOf = (one: ApiService['JobStatus']): number => one?.JobIteration?.Index ?? 0;

/** Whether a task that ended well is left as it is. */
export const canEnd = ({ TaskTemplate: task, Labels: labels }: ApiService['Spec']): boolean =>
  mayFinish(labels ?? {}) || /^(?:none|on-failure)$/.test(task.RestartPolicy?.Condition ?? '');

export const mayHaveExited = (service: ApiService): boolean => {
  const { Mode: mode } = service.Spec;
  const { running, desired } = taskCounts(service);
  return !(mode.ReplicatedJob ?? mode.GlobalJob) && canEnd(service.Spec) && running < desired;
};

export interface ExitedService {
  readonly name: string;
  /** Continues the name. */
  readonly what: string;
  readonly remedy: string;
}

/** The services, other than jobs, with tasks that have exited and will not restart. */
export const exitedServices = (
  services: readonly ApiService[],
  tasks: readonly ApiTask[],
): readonly ExitedService[] =>
  services.filter(mayHaveExited).flatMap((service) => {
    const { ID, Spec: spec } = service;
    const isNever = spec.TaskTemplate.RestartPolicy?.Condition === 'none';
    const final = isNever ? ['complete', 'failed'] : ['complete'];
    const exited = slotsOf(tasks.filter(({ ServiceID }) => ServiceID === ID)).filter(([latest]) =>
      final.includes(latest?.Status.State ?? ''),
    );
    if (exited.length === 0) return [];
    return {
      name: spec.Name,
      what: `exited and will not restart (${exited.length}/${taskCounts(service).desired} tasks)`,
      remedy: mayFinish(spec.Labels ?? {})
        ? 'To keep it running, set "restart: always" and deploy again.'
        : 'To keep it running, set "restart: always", or the restart condition "any".',
    };
  });

/** The tasks of each slot, the newest first. */
function slotsOf(tasks: readonly ApiTask[]): readonly (readonly ApiTask[])[] {
  const sorted = tasks.toSorted((a, b) => compareText(b.CreatedAt, a.CreatedAt));
  return [...groupBy(sorted, (task) => task.Slot || task.NodeID).values()];
}

/** Why a task does not run: what it waits for, or how the one before it has failed. */
function reasonOf(slots: readonly (readonly ApiTask[])[]): string {
  const late = slots
    .filter(([latest]) => latest?.Status.State !== 'running')
    .flatMap((slot) => slot.slice(0, 2))
    .find(({ Status: { Err = '' } }) => Err !== '');
  return late === undefined ? '' : ` (${late.Status.Err})`;
}
