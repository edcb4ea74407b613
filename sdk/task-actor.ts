import type { ApiNode, ApiTask } from '../domain/model/docker-api.ts';
import { shownExitCode } from '../domain/model/task-status.ts';
import { isTerminal, type TaskState } from '../domain/common/task-state.ts';
import { hasCode } from './errors.ts';
import { ifFound, type Reading } from './follow-object.ts';
import { type Outcome, objectActor } from './object-actor.ts';
import type { AnySwarm } from './swarm.ts';

export interface TaskView {
  readonly id: string;
  readonly serviceId: string;
  /** Absent until a node is assigned. */
  readonly nodeId?: string;
  readonly state: TaskState;
  readonly desiredState: string;
  /** Present when its container has exited. */
  readonly exitCode?: number;
  readonly error?: string;
  /** Its node is down or removed, so `state` is only the last known one. */
  readonly isLost?: true;
}

export interface TaskInput {
  readonly swarm: AnySwarm;
  readonly id: string;
}
const states = ['starting', 'running', 'complete', 'failed', 'stopped', 'lost'] as const;
type State = (typeof states)[number];

async function isNodeDown(swarm: AnySwarm, id: string, signal: AbortSignal): Promise<boolean> {
  try {
    const response = await ifFound(swarm.askUntil('node.get', { id }, signal));
    return response === undefined || (response.result as ApiNode).Status.State === 'down';
  } catch (error) {
    if (hasCode(error, 'PermissionDenied')) return false;
    throw error;
  }
}

async function read({ swarm, id }: TaskInput, signal: AbortSignal): Promise<Reading<TaskView>> {
  const { result, index } = await swarm.askUntil('task.get', { id }, signal);
  const {
    ID,
    ServiceID,
    NodeID,
    DesiredState = '',
    Status,
  } = result as ApiTask & { readonly ID: string };
  const state = Status.State as TaskState;
  const { ContainerID, ExitCode } = Status.ContainerStatus ?? {};
  const exitCode = shownExitCode(state, ExitCode ?? 0, Status.Reason);
  // At the end of its grace period on a down node, a task is either stranded (it stays there) or marked for shutdown.
  const isStopping = !isTerminal(state) && ['shutdown', 'remove'].includes(DesiredState);
  const isLost =
    state === 'orphaned' ||
    Status.Reason === 'stranded' ||
    (isStopping && NodeID !== undefined && (await isNodeDown(swarm, NodeID, signal)));
  return {
    view: {
      id: ID,
      serviceId: ServiceID,
      ...(NodeID !== undefined && { nodeId: NodeID }),
      state,
      desiredState: DesiredState,
      ...(isTerminal(state) && ContainerID && exitCode !== undefined && { exitCode }),
      ...(Status.Err !== undefined && { error: Status.Err }),
      ...(isLost && { isLost }),
    },
    index,
    topic: `id ${ID}`,
    // the scheduler's errors have no events, nor has the return of a stranded task
    needsPolling: state === 'pending' || Status.Reason === 'stranded',
  };
}

function stateOf({ state, isLost }: TaskView): State {
  if (isLost && !isTerminal(state)) return 'lost';
  if (state === 'running' || state === 'complete') return state;
  if (state === 'failed' || state === 'rejected') return 'failed';
  return isTerminal(state) ? 'stopped' : 'starting';
}

function outcomeOf({ state, isLost }: TaskView): Outcome {
  if (isTerminal(state)) return state === 'complete' ? 'succeeded' : 'failed';
  return isLost ? 'lost' : 'pending';
}

/** Tracks a task. It has succeeded when it has exited with code 0, and has failed when it has ended in any other way. */
export const taskActor = objectActor<TaskInput, TaskView, State, never>({
  id: 'task',
  states,
  commands: {},
  read: (input, signal) => ifFound(read(input, signal)),
  stateOf,
  outcomeOf,
});
