import type { ApiService, ApiTask } from '../../domain/model/docker-api.ts';
import { mayFinish } from '../../domain/spec/compose-labels.ts';
import { failuresMin, listed } from '../../domain/troubles/trouble.ts';
import type { VolumeClient } from '../volume/client.ts';

export interface ServiceState {
  readonly name: string;
  /** Why it does not run; undefined if it does. */
  readonly problem?: string;
  /** Nothing will change unless something else does. */
  readonly isStuck?: boolean;
}

/** How long services that are all stuck, and services that are still starting, are awaited, ms. */
const patienceMs = { stuck: 10_000, starting: 900_000 } as const;

function stateOf({ Spec, Reasons = [] }: ApiService, tasks: readonly ApiTask[]): ServiceState {
  const name = Spec.Name;
  const mayEnd =
    mayFinish(Spec.Labels ?? {}) || (Spec.TaskTemplate.RestartPolicy?.Condition ?? 'any') !== 'any';
  const isDone = ({ Status }: ApiTask): boolean => mayEnd && Status.State === 'complete';
  const wanted = tasks.filter(
    (task) => task.DesiredState === 'running' || task.DesiredState === 'ready' || isDone(task),
  );
  const open = wanted.filter((task) => task.Status.State !== 'running' && !isDone(task));
  if (open.length === 0 && wanted.length >= (Spec.Mode.Replicated?.Replicas ?? 1)) return { name };
  const failures = tasks.filter(({ Status }) => ['failed', 'rejected'].includes(Status.State));
  const waits = ({ Status }: ApiTask): boolean =>
    Status.State === 'pending' && Status.Err !== undefined;
  const cause = failures.toSorted((a, b) => (a.CreatedAt < b.CreatedAt ? 1 : -1))[0] ?? open[0];
  return {
    name,
    problem: cause?.Status.Err ?? cause?.Status.State ?? Reasons[0] ?? 'it has no task',
    isStuck: open.every(waits) || failures.length >= failuresMin,
  };
}

/** Waits until all services run, or the others cannot. Jobs are not awaited. */
export function untilRunning(client: VolumeClient): Promise<readonly ServiceState[]> {
  const beganAt = Date.now();
  let movedAt = beganAt;
  const read = () =>
    Promise.all([
      client.get<readonly ApiService[]>('/services'),
      client.get<readonly ApiTask[]>('/tasks'),
    ]);
  return client.poll(read, ([services, tasks]) => {
    const states = services
      .filter(({ Spec }) => Spec.Mode.Replicated ?? Spec.Mode.Global)
      .map((service) =>
        stateOf(
          service,
          tasks.filter(({ ServiceID }) => ServiceID === service.ID),
        ),
      )
      .sort((a, b) => (a.name < b.name ? -1 : 1));
    const open = states.filter(({ problem }) => problem !== undefined);
    if (open.some(({ isStuck }) => !isStuck)) movedAt = Date.now();
    const isOver =
      Date.now() - movedAt > patienceMs.stuck || Date.now() - beganAt > patienceMs.starting;
    if (open.length === 0 || isOver) return states;
    client.progress(`waiting for ${listed(open.map(({ name }) => name))} to run`);
    return undefined;
  });
}
