import type { ApiNode, ApiTask } from '../domain/model/docker-api.ts';
import { isTerminal, type TaskState } from '../domain/common/task-state.ts';
import { ifFound, type Reading } from './follow-object.ts';
import { type Outcome, objectActor } from './object-actor.ts';
import type { AnySwarm } from './swarm.ts';

export interface NodeView {
  readonly id: string;
  readonly hostname: string;
  readonly role: 'manager' | 'worker';
  /** `ready`, `down`, `disconnected` or `unknown`. */
  readonly state: string;
  /** `active`, `pause` or `drain`. */
  readonly availability: string;
  /** While its availability is `drain`: the tasks that have not stopped yet. */
  readonly remaining?: number;
}

export interface NodeEvent {
  readonly type: 'activate' | 'pause' | 'drain' | 'remove';
}

export interface NodeInput {
  readonly swarm: AnySwarm;
  /** The node's hostname or ID. */
  readonly name: string;
}
const states = ['ready', 'paused', 'draining', 'drained', 'down'] as const;
type State = (typeof states)[number];

const availabilities = { activate: 'active', pause: 'pause', drain: 'drain' } as const;

async function read({ swarm, name }: NodeInput, signal: AbortSignal): Promise<Reading<NodeView>> {
  const { result, index } = await swarm.askUntil('node.get', { id: name }, signal);
  const { ID: id, Spec, Description, Status } = result as ApiNode;
  const isSetToDrain = Spec.Availability === 'drain';
  const request = { filters: { node: [id] }, fields: ['Status'] };
  const tasks = isSetToDrain ? (await swarm.askUntil('task.list', request, signal)).result : [];
  const remainingTasks = (tasks as readonly ApiTask[]).filter(
    (task) => !isTerminal(task.Status.State as TaskState),
  );
  return {
    view: {
      id,
      hostname: Description.Hostname ?? '',
      role: Spec.Role,
      state: Status.State,
      availability: Spec.Availability,
      ...(isSetToDrain && { remaining: remainingTasks.length }),
    },
    index,
    topic: `id ${id}`,
    // The topic selects only the node's own events, so the progress of a drain has to be polled.
    needsPolling: remainingTasks.length > 0,
  };
}

async function send({ swarm, name }: NodeInput, { type }: NodeEvent): Promise<unknown> {
  if (type === 'remove') return swarm.request('node.remove', { id: name });
  const { ID, Version, Spec } = (await swarm.request('node.get', { id: name })) as ApiNode;
  const spec = { ...Spec, Availability: availabilities[type] };
  return swarm.request('node.update', { id: ID, version: Version.Index, spec });
}

function stateOf({ state, availability, remaining }: NodeView): State {
  if (state !== 'ready') return 'down';
  if (availability === 'drain') return remaining === 0 ? 'drained' : 'draining';
  return availability === 'pause' ? 'paused' : 'ready';
}

function outcomeOf(view: NodeView, command: NodeEvent | undefined): Outcome {
  // The node's availability is not the one that the command has set, so another client has changed it since.
  const isReplaced =
    command && command.type !== 'remove' && availabilities[command.type] !== view.availability;
  if (isReplaced) return 'replaced';
  const isUnavailable = view.availability === 'active' && view.state !== 'ready';
  return isUnavailable || view.remaining ? 'pending' : 'succeeded';
}

/** Tracks a node. `drain` has succeeded when the node's tasks have stopped, and `activate` when the node is ready. */
export const nodeActor = objectActor<NodeInput, NodeView, State, NodeEvent>({
  id: 'node',
  states,
  commands: { activate: undefined, pause: undefined, drain: undefined, remove: undefined },
  read: (input, signal) => ifFound(read(input, signal)),
  send,
  stateOf,
  outcomeOf,
});
