import { isGlobal, isJob, jobRunOf } from '../../model/mode.ts';
import type { Service, Task, TaskStatus } from '../../model/objects.ts';
import { usesMesh } from '../../model/ports.ts';
import { type Template, templateFrom } from '../../model/template.ts';
import { clusterNetworks } from '../../spec/networks.ts';
import type { Draft } from '../../store/changes.ts';
import type { DesiredState } from '../../common/task-state.ts';
import type { SlotKey } from '../replicas/slot.ts';

export type TaskExtras = Partial<
  Pick<
    Task,
    | 'desired'
    | 'startAfter'
    | 'replaces'
    | 'byUpdate'
    | 'restarts'
    | 'exits'
    | 'awaitedNodeId'
    | 'oldReservation'
  >
>;

/** Returns the desired state for a task of this service that may start at once. */
export const wantedAs = (service: Service): DesiredState =>
  isJob(service) ? 'complete' : 'running';

/**
 * Creates a task from the service's present spec, or from that of another task. Its desired state is `ready` unless `extras` has another one.
 */
export function newTask(
  service: Service,
  key: SlotKey,
  now: number,
  extras: TaskExtras,
  template: Template = templateFrom(service),
): Omit<Draft<'task'>, 'id'> {
  return {
    ...template,
    slot: typeof key === 'number' ? key : 0,
    nodeId: isGlobal(service) && typeof key === 'string' ? key : '',
    status: firstStatus(template, now),
    desired: 'ready',
    ...(isJob(service) && { run: jobRunOf(service) }),
    ...extras,
  };
}

/** Returns a task that is never stored. It is passed to the scheduler's filters to find out where the service's next task could run. */
export const placeholderTask = (service: Service, key: SlotKey, now: number): Task => ({
  ...newTask(service, key, now, {}),
  id: '',
  meta: service.meta,
});

/** Returns a task's initial status. A task on swarm networks is `new` until the allocator has given it addresses. */
const firstStatus = ({ spec, endpoint }: Template, at: number): TaskStatus =>
  clusterNetworks(spec).length > 0 || usesMesh(endpoint)
    ? { state: 'new', at, message: 'created' }
    : { state: 'pending', at, message: 'pending task scheduling' };
