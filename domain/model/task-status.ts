import { isTerminal, type TaskState } from '../common/task-state.ts';
import type { PortConfig } from './spec.ts';

export interface ContainerStatus {
  readonly id: string;
  readonly pid: number;
  readonly exitCode: number;
  /** Paths of the anonymous volumes that its slot keeps. */
  readonly volumes?: readonly string[];
  /** Data paths whose volumes still have the engine's name, because the container was created before its slot kept them. */
  readonly unnamedVolumes?: readonly string[];
}

/** The codes for a task's error. `port-awaited` and `dead-route` concern the port of an HTTP route. */
export const statusReasons = [
  'unhealthy',
  'out-of-memory',
  'build-missing',
  'port-awaited',
  'dead-route',
] as const;

export interface TaskStatus {
  readonly state: TaskState;
  /** When the state was observed, ms. */
  readonly at: number;
  readonly message: string;
  readonly err?: string;
  /** The code for `err`, so that decisions need not parse its text. */
  readonly reason?: (typeof statusReasons)[number];
  /** A retry of this backup would only repeat its failure. */
  readonly isFinal?: boolean;
  /** The container completed before its node shut down, so the outage did not end it. */
  readonly exitedBeforeShutdown?: boolean;
  readonly container?: ContainerStatus;
  readonly ports?: readonly PortConfig[];
}

/** How a task has ended by itself. */
export interface TaskExit extends Pick<TaskStatus, 'state' | 'at' | 'reason'> {
  readonly ranMs: number;
  readonly exitCode?: number;
  /** The start of the restart loop, or the job's series of attempts, that this exit belongs to, ms. Only the last exits are kept. */
  readonly seriesSince?: number;
}

/**
 * Returns the reason code that the API shows for a task. A "stranded" task stays on a node that is down after its grace period. Its
 * state suggests that it runs, but its service does not count it.
 */
export const reasonOf = (task: {
  readonly status: TaskStatus;
  readonly isStranded?: boolean;
}): string | undefined =>
  task.isStranded && !isTerminal(task.status?.state) ? 'stranded' : task.status?.reason;

/**
 * Returns the exit code to display, or undefined if it would mislead. A container that has not exited has the code 0 too, which must
 * not make a lost or failed task look like a success.
 */
export function shownExitCode(
  state: string,
  code: number | undefined,
  reason: string | undefined,
): number | undefined {
  const isBad = ['failed', 'rejected', 'orphaned', 'lost'].includes(state);
  // an unhealthy container was stopped, and may really have exited with 0
  return isBad && code === 0 && reason !== 'unhealthy' ? undefined : code;
}

/** Reports whether the task keeps running although its health check fails. Only members of replicated databases do. */
export const isUnhealthy = ({ status }: { readonly status: TaskStatus }): boolean =>
  status.state === 'running' && status.reason === 'unhealthy';

/** Reports whether the known status of a running task lacks the `unnamedVolumes` that its node has found since. */
export const lacksUnnamedVolumes = (
  known: Omit<TaskStatus, 'at'>,
  found: Pick<TaskStatus, 'container'>,
): boolean =>
  known.state === 'running' &&
  known.container?.unnamedVolumes === undefined &&
  found.container?.unnamedVolumes !== undefined;

export const runsHealthy = (task: { readonly status: TaskStatus } | undefined): boolean =>
  task?.status.state === 'running' && !isUnhealthy(task);
