import type { Task } from '../../model/objects.ts';
import type { TaskState } from '../../common/task-state.ts';

/** A task that its node reported as ended, of which only the container is left. */
export type EndedTask = Pick<
  Task,
  'id' | 'serviceId' | 'specVersion' | 'serviceName' | 'slot' | 'nodeId' | 'desired' | 'isEvidence'
> & { readonly state: TaskState; readonly at: number };

export const endedOf = (task: Task): EndedTask => ({
  id: task.id,
  serviceId: task.serviceId,
  specVersion: task.specVersion,
  serviceName: task.serviceName,
  slot: task.slot,
  nodeId: task.nodeId,
  desired: task.desired,
  ...(task.isEvidence && { isEvidence: true }),
  state: task.status.state,
  at: task.status.at,
});

/** Rebuilds a `Task` from an ended one. Its spec is a placeholder: the real one is not sent, because the node starts nothing. */
export const endedTaskFrom = ({ state, at, ...task }: EndedTask): Task => ({
  ...task,
  spec: { ContainerSpec: { Image: '' }, ForceUpdate: 0 },
  serviceLabels: {},
  status: { state, at, message: '' },
  meta: { version: 0, createdAt: at, updatedAt: at },
});

/**
 * Reports whether the node has reported the task's end. The final states that a manager declares (`rejected`, `orphaned`) do not
 * count, because they do not mean that the container has stopped.
 */
export const hasEndedOnNode = ({ status: { state } }: Pick<Task, 'status'>): boolean =>
  state === 'complete' || state === 'shutdown' || state === 'failed';
