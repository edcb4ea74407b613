import type { ApiTask } from '../domain/model/docker-api.ts';
import { shownExitCode } from '../domain/model/task-status.ts';
import { isTerminal, type TaskState } from '../domain/task-state.ts';
import { ifFound, type Reading } from './follow-object.ts';
import { objectActor } from './object-actor.ts';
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
}

interface Input {
  readonly swarm: AnySwarm;
  readonly id: string;
}
const states = ['starting', 'running', 'complete', 'failed', 'stopped'] as const;
type State = (typeof states)[number];

async function read({ swarm, id }: Input, signal: AbortSignal): Promise<Reading<TaskView>> {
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
  return {
    view: {
      id: ID,
      serviceId: ServiceID,
      ...(NodeID !== undefined && { nodeId: NodeID }),
      state,
      desiredState: DesiredState,
      ...(isTerminal(state) && ContainerID && exitCode !== undefined && { exitCode }),
      ...(Status.Err !== undefined && { error: Status.Err }),
    },
    index,
    isAbout: (data) => data.id === ID,
    // the scheduler's errors have no events
    needsPolling: state === 'pending',
  };
}

function stateOf({ state }: TaskView): State {
  if (state === 'running' || state === 'complete') return state;
  if (state === 'failed' || state === 'rejected') return 'failed';
  return isTerminal(state) ? 'stopped' : 'starting';
}

/** Tracks a task. It has succeeded when it has exited with code 0, and has failed when it has ended in any other way. */
export const taskActor = objectActor<Input, TaskView, State, never>({
  id: 'task',
  states,
  commands: {},
  read: (input, signal) => ifFound(read(input, signal)),
  stateOf,
  outcomeOf: ({ state }) =>
    state === 'complete' ? 'succeeded' : isTerminal(state) ? 'failed' : 'pending',
});
