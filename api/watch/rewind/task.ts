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
// that time, oldest first; `last` and `next` are the two events closest to it. `present` is the stored task, if it still exists.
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
  const [last, next] = [before.at(-1), after[0]];
  // A task's first event has no previous state. If that is the next event, the task did not exist yet.
  const existed = next ? next.previousState !== undefined : present && present.meta.createdAt <= at;
  if (!existed) return undefined;
  const state = (next?.previousState ?? present?.status.state) as TaskState;
  // events do not tell to which run of a job a finished task belonged
  if (isJob(service) && isTerminal(state)) return undefined;
  const ifPast = (time: number | undefined): number | undefined =>
    time !== undefined && time <= at ? time : undefined;
  const enteredAt = (name: TaskState): number | undefined =>
    before.find((step) => step.isNewState && step.state === name)?.at;
  // Each time comes from the stored task or from an earlier event, whichever still has it.
  const runningAt =
    ifPast(present?.runningAt) ??
    enteredAt('running') ??
    (state === 'running' ? unknownTime : undefined);
  const since = enteredAt(state) ?? ifPast(present?.status.at) ?? runningAt ?? unknownTime;
  const createdAt =
    present?.meta.createdAt ?? enteredAt('new') ?? enteredAt('pending') ?? unknownTime;
  // A task that has exited keeps its desired state until the leader replaces it. From then on, its desired state is `shutdown`.
  const desiredAfterExit =
    last && at < wantedUntil(last, createdAt, surroundings)
      ? (last.desiredState as DesiredState)
      : 'shutdown';
  const desired = isTerminal(state) ? desiredAfterExit : desiredAt(present, history, service);
  const image = present?.spec.ContainerSpec.Image ?? next?.image ?? '';
  const hasNoNode = (state === 'new' || state === 'pending') && !isGlobal(service);
  return compact({
    ...templateAt(service, image, createdAt < reconfiguredAt),
    id: present?.id ?? next?.id ?? '',
    meta: {
      version: 0,
      createdAt,
      updatedAt: last?.at ?? ifPast(present?.meta.updatedAt) ?? since,
    },
    slot: present?.slot ?? next?.slot ?? 0,
    nodeId: hasNoNode ? '' : (present?.nodeId ?? next?.node ?? ''),
    desired,
    status: compact({ state, at: since, message: '', err: errorAt(state, present, last, service) }),
    runningAt,
    exits: (present ? present.exits : exits) ?? [],
    endedInOutage: present?.endedInOutage,
    run: isJob(service) ? jobRunOf(service) : undefined,
    // A stranded task was declared lost with its node, but has not been replaced.
    isStranded:
      isWanted(desired) &&
      (next ? last?.action === 'lost' : present?.isStranded && !!ifPast(present.strandedAt)),
  });
}

/** How long the leader may take to replace a task, ms. */
const reactionMs = 2_000;

/**
 * Returns the time at which an ended task's desired state became `shutdown`. `end` is the task's last event before the requested time.
 * - A global service's task on a drained node: when the task ended.
 * - A global service's task on a paused node, if it ended during its restart delay: when it was replaced, which may be never.
 * - Otherwise when the task ended, or when its restart delay ended if it was still waiting. If the replacement was created no more than
 * `reactionMs` after that, the time of the replacement is used instead.
 */
function wantedUntil(
  end: Step,
  createdAt: number,
  { service, replacedAt, nodes }: Surroundings,
): number {
  // a global service replaces no task on a paused node, and gives up those on a drained one
  const availability = isGlobal(service) && nodes.get(end.node ?? '')?.spec.Availability;
  if (availability === 'drain') return end.at;
  if (availability === 'pause' && end.desiredState === 'ready') return replacedAt ?? Infinity;
  // The desired state `ready` means that the task exited while it was still waiting out its restart delay.
  const delayEnd =
    end.desiredState === 'ready' ? createdAt + restartDelayMs(service.spec.TaskTemplate) : end.at;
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
  const [last, next] = [before.at(-1), after[0]];
  const known = next === undefined ? present?.desired : last?.desiredState;
  if (known !== undefined) return known as DesiredState;
  // If the next event did not change the desired state, it still shows the earlier one. If it did, the usual predecessor is assumed:
  // `ready` before `running`, and otherwise the normal desired state of a job's or a service's task.
  const changesDesired = next?.isNewState === false && next.action === next.state;
  if (!changesDesired) return next?.desiredState as DesiredState;
  if (next.desiredState === 'running') return 'ready';
  return isJob(service) ? 'complete' : 'running';
}

/**
 * Returns the task's error at the requested time. No event records why a task was pending. If that reason is unknown, the service's ID is
 * used as a placeholder, so that different services do not appear to be pending for the same reason.
 */
function errorAt(
  state: TaskState,
  present: Task | undefined,
  last: Step | undefined,
  service: Service,
): string | undefined {
  const known = present?.status.state === state ? present.status.err : last?.error;
  return known ?? (state === 'pending' ? service.id : undefined);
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
