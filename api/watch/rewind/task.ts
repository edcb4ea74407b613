import { isGlobal, isJob, jobRunOf } from '../../../domain/model/mode.ts';
import type { Node, Service, Task } from '../../../domain/model/objects.ts';
import { type Template, templateFrom } from '../../../domain/model/template.ts';
import { restartDelayMs } from '../../../domain/orchestration/replicas/health.ts';
import { compact } from '../../../domain/common/compact.ts';
import {
  type DesiredState,
  isTerminal,
  isWanted,
  type TaskState,
} from '../../../domain/common/task-state.ts';
import { type History, type Step, unknownTime } from './history.ts';
import type { Succession } from './slots.ts';

// Reconstructs a task as it was at a past time, `at`. A `Step` is one event of the task. Its `History` has the events `before` and `after`
// that time, oldest first; `lastEvent` and `nextEvent` are the two events closest to it. `present` is the stored task, if it still exists.
// `unknownTime` (0) stands for a time that the events do not reveal. A task is "wanted" while its desired state says that it should run.

/** The task's context. `Succession` adds how the slot's earlier tasks exited (`exits`), and when the next was created (`replacedAt`). */
interface Surroundings extends Partial<Succession> {
  /** The task's service at that time, and when that was last reconfigured, ms. */
  readonly service: Service;
  readonly reconfiguredAt: number;
  /** The nodes at that time, by ID. */
  readonly nodes: ReadonlyMap<string, Node>;
}

/** Returns the task as it was at that time, or undefined if it did not exist. */
export function taskAt(
  present: Task | undefined,
  history: History,
  surroundings: Surroundings,
  at: number,
): Task | undefined {
  const { service, reconfiguredAt, exits } = surroundings;
  const { before, after } = history;
  const [lastEvent, nextEvent] = [before.at(-1), after[0]];
  if (!existedAt(present, nextEvent, at)) return undefined;
  const state = (nextEvent?.previousState ?? present?.status.state) as TaskState;
  // events do not tell to which run of a job a finished task belonged
  if (isJob(service) && isTerminal(state)) return undefined;
  const { createdAt, runningAt, since } = timesAt(state, present, before, at);
  // A task that has exited keeps its desired state until the leader replaces it. From then on, its desired state is `shutdown`.
  const desiredAfterExit =
    lastEvent && at < wantedUntil(lastEvent, createdAt, surroundings)
      ? (lastEvent.desiredState as DesiredState)
      : 'shutdown';
  const desired = isTerminal(state) ? desiredAfterExit : desiredAt(present, history, service);
  const image = present?.spec.ContainerSpec.Image ?? nextEvent?.image ?? '';
  const hasNoNode = (state === 'new' || state === 'pending') && !isGlobal(service);
  return compact({
    ...templateAt(service, image, createdAt < reconfiguredAt),
    id: present?.id ?? nextEvent?.id ?? '',
    meta: {
      version: 0,
      createdAt,
      updatedAt: lastEvent?.at ?? ifPast(present?.meta.updatedAt, at) ?? since,
    },
    slot: present?.slot ?? nextEvent?.slot ?? 0,
    nodeId: hasNoNode ? '' : (present?.nodeId ?? nextEvent?.node ?? ''),
    desired,
    status: compact({
      state,
      at: since,
      message: '',
      err: errorAt(state, present, lastEvent, service),
    }),
    runningAt,
    exits: (present ? present.exits : exits) ?? [],
    endedInOutage: present?.endedInOutage,
    run: isJob(service) ? jobRunOf(service) : undefined,
    isStranded: isWanted(desired) && wasLostAt(present, history, at),
  });
}

/** Reports whether the task existed at that time. */
function existedAt(present: Task | undefined, nextEvent: Step | undefined, at: number): boolean {
  // A task's first event has no previous state. If that is the next event, the task did not exist yet.
  if (nextEvent) return nextEvent.previousState !== undefined;
  return present !== undefined && present.meta.createdAt <= at;
}

/** Returns the time unless it is later than `at`. */
const ifPast = (time: number | undefined, at: number): number | undefined =>
  time !== undefined && time <= at ? time : undefined;

interface TaskTimes {
  readonly createdAt: number;
  /** When the task began to run. Undefined if it had not. */
  readonly runningAt: number | undefined;
  /** When the task entered the state that it had at the requested time. */
  readonly since: number;
}

/** Returns the times of a task that was in `state`. Each comes from the stored task or from an earlier event, whichever still has it. */
function timesAt(
  state: TaskState,
  present: Task | undefined,
  before: readonly Step[],
  at: number,
): TaskTimes {
  const enteredAt = (name: TaskState): number | undefined =>
    before.find((step) => step.isNewState && step.state === name)?.at;
  const recordedRunningAt = ifPast(present?.runningAt, at) ?? enteredAt('running');
  const runningAt = recordedRunningAt ?? (state === 'running' ? unknownTime : undefined);
  const since = enteredAt(state) ?? ifPast(present?.status.at, at) ?? runningAt ?? unknownTime;
  const createdAt =
    present?.meta.createdAt ?? enteredAt('new') ?? enteredAt('pending') ?? unknownTime;
  return { createdAt, runningAt, since };
}

/** Reports whether the task had been declared lost with its node. A lost task that is still wanted, and so not replaced, is "stranded". */
function wasLostAt(
  present: Task | undefined,
  { before, after }: History,
  at: number,
): boolean | undefined {
  if (after.length > 0) return before.at(-1)?.action === 'lost';
  return present?.isStranded && Boolean(ifPast(present.strandedAt, at));
}

/** How long the leader may take to replace a task, ms. */
const reactionMs = 2_000;

/**
 * Returns the time at which an ended task's desired state became `shutdown`. `exitEvent` is the task's last event before the requested time.
 * - A global service's task on a drained node: when the task ended.
 * - A global service's task on a paused node, if it ended during its restart delay: when it was replaced, which may be never.
 * - Otherwise when the task ended, or when its restart delay ended if it was still waiting. If the replacement was created no more than
 * `reactionMs` after that, the time of the replacement is used instead.
 */
function wantedUntil(
  exitEvent: Step,
  createdAt: number,
  { service, replacedAt, nodes }: Surroundings,
): number {
  // a global service replaces no task on a paused node, and gives up those on a drained one
  const availability = isGlobal(service) && nodes.get(exitEvent.node ?? '')?.spec.Availability;
  if (availability === 'drain') return exitEvent.at;
  if (availability === 'pause' && exitEvent.desiredState === 'ready') return replacedAt ?? Infinity;
  // The desired state `ready` means that the task exited while it was still waiting out its restart delay.
  const delayEnd =
    exitEvent.desiredState === 'ready'
      ? createdAt + restartDelayMs(service.spec.TaskTemplate)
      : exitEvent.at;
  return replacedAt !== undefined && replacedAt < delayEnd + reactionMs ? replacedAt : delayEnd;
}

/**
 * Returns the task's desired state at the requested time. Events do not record the previous desired state, so without an earlier event it
 * is inferred from the next event.
 */
function desiredAt(
  present: Task | undefined,
  { before, after }: History,
  service: Service,
): DesiredState {
  const [lastEvent, nextEvent] = [before.at(-1), after[0]];
  const recorded = nextEvent === undefined ? present?.desired : lastEvent?.desiredState;
  if (recorded !== undefined) return recorded as DesiredState;
  // If the next event did not change the desired state, it still shows the earlier one. If it did, the usual predecessor is assumed:
  // `ready` before `running`, and otherwise the normal desired state of a job's or a service's task.
  const changesDesired = nextEvent?.isNewState === false && nextEvent.action === nextEvent.state;
  if (!changesDesired) return nextEvent?.desiredState as DesiredState;
  if (nextEvent.desiredState === 'running') return 'ready';
  return isJob(service) ? 'complete' : 'running';
}

/**
 * Returns the task's error at the requested time. No event records why a task was pending. If that reason is unknown, the service's ID is
 * used as a placeholder, so that different services do not appear to be pending for the same reason.
 */
function errorAt(
  state: TaskState,
  present: Task | undefined,
  lastEvent: Step | undefined,
  service: Service,
): string | undefined {
  const recorded = present?.status.state === state ? present.status.err : lastEvent?.error;
  return recorded ?? (state === 'pending' ? service.id : undefined);
}

/**
 * Returns the fields that a task copies from its service. They are marked as outdated if the task has another image than the service, or
 * was created before the service was last reconfigured (`isOlder`).
 */
function templateAt(service: Service, Image: string, isOlder: boolean): Template {
  const template = templateFrom(service);
  const { ContainerSpec, ForceUpdate } = template.spec;
  if (Image === ContainerSpec.Image && !isOlder) return template;
  const spec = {
    ...template.spec,
    // The real old settings are unknown. This difference makes the task count as outdated.
    ForceUpdate: ForceUpdate + 1,
    ContainerSpec: { ...ContainerSpec, Image },
  };
  return { ...template, specVersion: 0, spec };
}
