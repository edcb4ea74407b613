import { isTerminal, type TaskState } from '../task-state.ts';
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

/** The last two concern the port of a route. */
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
  /** What `err` says, for decisions. */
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
  /** When the restart loop, or the job's series of attempts, began that this exit continues, ms. Only its last exits are kept. */
  readonly seriesSince?: number;
}

/** The reason that the API shows. A stranded task looks as if it ran, but its service does not count it. */
export const reasonOf = (task: {
  readonly status: TaskStatus;
  readonly isStranded?: boolean;
}): string | undefined =>
  task.isStranded && !isTerminal(task.status?.state) ? 'stranded' : task.status?.reason;

/** A container that has not exited has the code 0 too. That must not make a lost or failed task look like a success. */
export function shownExitCode(
  state: string,
  code: number | undefined,
  reason: string | undefined,
): number | undefined {
  const isBad = ['failed', 'rejected', 'orphaned', 'lost'].includes(state);
  // an unhealthy container was stopped, and may really have exited with 0
  return isBad && code === 0 && reason !== 'unhealthy' ? undefined : code;
}

/** Whether the task keeps running although its health check fails. Only members of replicated databases do. */
export const isUnhealthy = ({ status }: { readonly status: TaskStatus }): boolean =>
  status.state === 'running' && status.reason === 'unhealthy';

/** Whether the known status of a running task lacks the `unnamedVolumes` that its node has found since. */
export const lacksUnnamedVolumes = (
  known: Omit<TaskStatus, 'at'>,
  found: Pick<TaskStatus, 'container'>,
): boolean =>
  known.state === 'running' &&
  known.container?.unnamedVolumes === undefined &&
  found.container?.unnamedVolumes !== undefined;

export const runsHealthy = (task: { readonly status: TaskStatus } | undefined): boolean =>
  task?.status.state === 'running' && !isUnhealthy(task);
