import { errorText } from '../../domain/common/errors.ts';
import { limits } from '../../domain/common/limits.ts';
import type { ContainerStatus, Task, TaskStatus } from '../../domain/model/objects.ts';
import { lacksUnnamedVolumes } from '../../domain/model/task-status.ts';
import { taskErrorText } from '../../domain/monitoring/redaction/errors.ts';
import {
  type DesiredState,
  failureState,
  isAdvance,
  isWanted,
  type TaskState,
} from '../../domain/common/task-state.ts';
import {
  type ContainerExit,
  type ContainerRun,
  EngineError,
  FinalError,
  type FoundContainer,
} from './ports/executor.ts';

// The pure decisions of a task's actor (swarm-compat §4.1): how to continue after inspecting the container (`nextStepFor`), what to report
// while the task lives (`liveStatus`), and what to report at its end (`endStatus`).
// A task's states only advance: accepted, preparing, ready, starting, running, and then a final state. `isAdvance(a, b)` means that the
// state `a` comes before `b`.

/** The task's desired state, reduced to the three values that matter to its actor. */
export type Desire = 'ready' | 'running' | 'shutdown';
export const desireOf = (desired: DesiredState): Desire => {
  if (desired === 'ready') return 'ready';
  return isWanted(desired) ? 'running' : 'shutdown';
};

/** How a task continues after its container was inspected. */
export type NextStep = 'preparing' | 'starting' | 'running' | 'stopping' | 'ended' | 'gone';

/**
 * Decides how a task continues. A container is never started twice, even if a user started it the first time. A task that has reached
 * `starting` gets no new container either: if the task's container has disappeared, the result is `gone`.
 * @param state the furthest state that the leader or this agent knows
 * @param stop whether the task should end in any case
 */
export function nextStepFor(found: FoundContainer, state: TaskState, stop: boolean): NextStep {
  if (found.kind === 'running') {
    if (stop) return 'stopping';
    // The step `starting` waits until the container is healthy.
    const isBeforeRunning = isAdvance(state, 'running');
    return isBeforeRunning ? 'starting' : 'running';
  }
  if (stop || found.kind === 'exited') return 'ended';
  const isBeforeStarting = isAdvance(state, 'starting');
  if (isBeforeStarting) return 'preparing';
  const canResumeStart = found.kind === 'created' && state === 'starting';
  return canResumeStart ? 'starting' : 'gone';
}

/** A status before it is reported, which gives it its time. */
export type Progress = Omit<TaskStatus, 'at'>;

/** How a task ended: by itself, on request, or by a failure. */
export interface End {
  readonly exit: ContainerExit | undefined;
  readonly stopped: boolean;
  readonly failure: string | undefined;
  /** The error that made the task fail. */
  readonly error?: unknown;
}

const texts = {
  accepted: 'accepted',
  preparing: 'preparing',
  ready: 'prepared',
  starting: 'starting',
  running: 'started',
} as const;
export type LiveState = keyof typeof texts;

/**
 * Returns the next status of a live task, or undefined if it adds nothing to the last one.
 * @param run the parts of the container to report
 */
export function liveStatus(
  last: Progress,
  state: LiveState,
  run: Partial<ContainerRun>,
): Progress | undefined {
  // `unnamedVolumes` lists data paths that are still on anonymous volumes. It is reported even though the state does not advance.
  if (lacksUnnamedVolumes(last, run)) return { ...last, ...containerOf(run.container) };
  if (!isAdvance(last.state, state)) return undefined;
  const ports = run.ports === undefined || run.ports.length === 0 ? {} : { ports: run.ports };
  return {
    state,
    message: texts[state],
    ...containerOf(run.container),
    ...ports,
    ...(run.warning !== undefined && { err: run.warning }),
  };
}

/**
 * Returns a task's final status, or undefined if `last` is already at least as far. The state is:
 * - `failed` or `rejected`, if `end.failure` is set or the container exited by itself with an error. As in Swarm, the last message stays.
 * - `shutdown`, if the task was stopped.
 * - `complete` otherwise.
 */
export function endStatus(last: Progress, end: End): Progress | undefined {
  const status = finalStatus(last, end);
  return isAdvance(last.state, status.state) ? status : undefined;
}

function finalStatus(last: Progress, end: End): Progress {
  // A container that exited during its start has its exit in the error.
  const earlyExit = end.error instanceof EarlyExit ? end.error.exit : undefined;
  const containerField = containerOf((end.exit ?? earlyExit)?.container ?? last.container);
  const failure = end.failure ?? (end.stopped ? undefined : exitError(end.exit));
  if (failure !== undefined) {
    const reason = reasonCodes.get((earlyExit ?? end.exit)?.reason);
    return {
      state: failureState(last.state),
      message: last.message,
      err: failure,
      ...(reason && { reason }),
      ...containerField,
      ...(end.error instanceof FinalError && { isFinal: true }),
    };
  }
  if (end.stopped) return { state: 'shutdown', message: 'shutdown', ...containerField };
  const warning = end.exit?.warning;
  return {
    state: 'complete',
    message: 'finished',
    ...containerField,
    ...(warning !== undefined && { err: shorten(warning) }),
    // Tells the leader that the container completed by itself, and was not ended by a shutdown of its node.
    ...(end.exit?.kind === 'exited' && { exitedBeforeShutdown: true }),
  };
}

const containerOf = (container: ContainerStatus | undefined): { container?: ContainerStatus } =>
  container === undefined ? {} : { container };

/** The error for a container that exited before its task counted as running. */
export class EarlyExit extends EngineError {
  readonly exit: ContainerExit;
  constructor(exit: ContainerExit, message = exitError(exit) ?? '') {
    super(message, false);
    this.exit = exit;
  }
}

/** Returns the error message for a container that exited by itself, or undefined if it succeeded. */
export function exitError(exit: ContainerExit | undefined): string | undefined {
  if (exit === undefined || (exit.container.exitCode === 0 && exit.reason === undefined))
    return undefined;
  const { reason, container } = exit;
  const cause = reason === unhealthy ? `dockerexec: ${unhealthy}` : reason;
  const end = container.exitCode === 0 ? 'exit' : 'non-zero exit';
  return shorten(`task: ${end} (${container.exitCode})${cause === undefined ? '' : `: ${cause}`}`);
}
/** The only exit reason that Swarm also reports, in Swarm's wording. */
const unhealthy = 'unhealthy container';
const reasonCodes = new Map<ContainerExit['reason'], TaskStatus['reason']>([
  [unhealthy, 'unhealthy'],
  ['out of memory', 'out-of-memory'],
]);

/** Returns an error's text, cut to the maximum length of a status text. */
export const shortErrorText = (error: unknown): string => shorten(errorText(error));

/**
 * Returns the text of a task's error for its status or the log. The text is shortened only after `taskErrorText` has processed it,
 * because a truncated value is harder to recognize.
 */
export const failureText = (task: Task, error: unknown): string =>
  shorten(taskErrorText(task, error));

const shorten = (text: string): string => text.slice(0, limits.statusTextLengthMax);

export const isRetryable = (error: unknown): boolean =>
  error instanceof EngineError && error.retryable;
