import type { ExitKind } from '../../../domain/orchestration/sessions/interruption.ts';
import type { LogQuery } from '../../../domain/monitoring/logs/options.ts';
import type { ContainerStatus, NodeDescription, Task } from '../../../domain/model/objects.ts';
import type { PortConfig } from '../../../domain/model/spec.ts';
import type { PredecessorStop } from '../../../domain/orchestration/volume-placement/predecessors.ts';
import type { StoredList } from './agent.ts';
import type { FetchResult } from './fetch-result.ts';
import type { ControllerHooks } from './hooks.ts';
import type { LocalNetworks } from './networks.ts';

export type { LogQuery as LogOptions };

/** The state in which the engine has a task's container. `created` means that the container has not been started. */
export type FoundContainer =
  | { readonly kind: 'absent' }
  | { readonly kind: 'created'; readonly container: ContainerStatus }
  | { readonly kind: 'running'; readonly run: ContainerRun }
  | { readonly kind: 'exited'; readonly exit: ContainerExit };

export interface ContainerRun {
  readonly container: ContainerStatus;
  /** Published host-mode ports as the engine bound them. */
  readonly ports: readonly PortConfig[];
  /** What could not be applied, although the task runs. */
  readonly warning?: string;
}
/** A container's end. `reason` explains a failure beyond the exit code (unhealthy, out of memory). */
export interface ContainerExit {
  readonly container: ContainerStatus;
  readonly reason?: string;
  /** How the container exited. Absent unless the node has evidence for it. */
  readonly kind?: ExitKind;
  /** What went wrong although the task is complete. */
  readonly warning?: string;
}

/**
 * Takes a running container's health, and returns whether it may keep running. Called after each change, and every few seconds while it
 * is unhealthy.
 */
export type HealthVerdict = (isHealthy: boolean) => boolean;
export const onlyHealthy: HealthVerdict = (isHealthy) => isHealthy;

/**
 * One task's container. Every method is idempotent and finds the container by its task label even if it was renamed, so a
 * restarted agent may repeat it. Errors are `EngineError`s: `retryable` means that the engine could not be reached, and the
 * caller repeats the call later; all others are failures of the task, in the engine's words.
 */
export interface Controller {
  find(scope: AbortSignal): Promise<FoundContainer>;
  /** Pulls the image if necessary and creates the container. */
  prepare(scope: AbortSignal): Promise<ContainerStatus>;
  /** Starts the container and waits until it is healthy if it has a health check. A running container is left unchanged. */
  start(scope: AbortSignal): Promise<ContainerRun>;
  /** Waits for the container to exit. An unhealthy container is stopped and reported as such, unless `tolerates` keeps it. */
  wait(scope: AbortSignal, tolerates?: HealthVerdict): Promise<ContainerExit>;
  /** Stops the container with the spec's signal and grace period, if it runs. */
  shutdown(scope: AbortSignal): Promise<ContainerExit | undefined>;
  /** Kills the container with SIGKILL, and keeps its logs and anonymous volumes. Absent if `remove` loses nothing. */
  kill?(scope: AbortSignal): Promise<void>;
  /** Removes the container and its anonymous volumes. */
  remove(scope: AbortSignal): Promise<void>;
}

/** A failed engine call. If it is `retryable`, the caller repeats the call later. Otherwise the task fails. */
export class EngineError extends Error {
  override readonly name = 'EngineError';
  readonly retryable: boolean;
  constructor(message: string, retryable: boolean) {
    super(message);
    this.retryable = retryable;
  }
}

/** A backup's failure that a retry would only repeat. */
export class FinalError extends Error {}

export class NoContainer extends EngineError {
  constructor(of: string) {
    super(`No such container: ${of}`, false);
  }
}

/** One shared error object. Every stop of a task aborts a call, and creating an error costs more than the rest of that step. */
const abortedCall = new EngineError('aborted', true);
/** Returns the error for a call whose scope was aborted. It is `retryable`, so that it does not count as the task's failure. */
export const abortedError = (): EngineError => abortedCall;

export type LogSubject = Pick<Task, 'id' | 'nodeId'>;

export interface ContainerUsage {
  /** When it was read, ms. */
  readonly at: number;
  /** CPU time since the container's start, summed over all cores. */
  readonly cpuMs: number;
  readonly memoryBytes: number;
  /** Set where `docker stats` shows another amount than `memoryBytes`, which autoscaling uses. */
  readonly statsMemoryBytes?: number;
}

/** The steps of pulling an image from its registry. */
export interface ImagePull {
  /** Pulls a tag's newest image, unless the registry is known to be unresponsive. Resolves with whether the image was pulled. */
  refresh(scope: AbortSignal): Promise<boolean>;
  isPresent(scope: AbortSignal): Promise<boolean>;
  /** Pulls the image. Rejects if the engine is unavailable. */
  fetch(scope: AbortSignal): Promise<FetchResult>;
  /** Returns how many bytes the running pull has downloaded. */
  bytes(): number;
}

/** Controls predecessors: containers that still run on this host under an earlier node ID than `nodeId`. */
export interface PredecessorControl {
  /** Resolves with the IDs of the predecessors' services. */
  services(nodeId: string, scope: AbortSignal): Promise<readonly string[]>;
  /** Stops the predecessors of the given services, and resolves when they have exited. */
  stop(nodeId: string, stops: readonly PredecessorStop[], scope: AbortSignal): Promise<void>;
}

/** The agent's port to the container engine. */
export interface Executor {
  /** Returns the steps of a new pull, which ignores the results of earlier pulls. The credentials are tried in order. */
  imagePull(image: string, credentials: readonly (string | undefined)[]): ImagePull;
  describe(scope: AbortSignal): Promise<NodeDescription>;
  /** Returns the controller of a task's container. `traceparent` is the span that its engine calls belong to. */
  controller(task: Task, hooks?: ControllerHooks, traceparent?: string): Controller;
  /** Creates non-overlay networks. If absent, tasks can use overlay networks only. */
  readonly localNetworks?: LocalNetworks | undefined;
  /** Controls containers of this host's earlier node IDs. Absent if no container outlives its node's state. */
  readonly predecessors?: PredecessorControl | undefined;
  /** Returns the IDs of this node's tasks (label `com.docker.swarm.node.id`) that have containers, running or not. */
  taskIds(nodeId: string, scope: AbortSignal): Promise<readonly string[]>;
  /** Removes the container of a task that is no longer assigned. */
  removeOrphan(taskId: string, scope: AbortSignal): Promise<void>;
  /**
   * Yields a task's log as whole frames (domain/monitoring/logs/frames.ts), until the log ends (without `follow`) or the scope is aborted.
   * The container must have the task's labels.
   */
  logs(task: LogSubject, options: LogQuery, scope: AbortSignal): AsyncIterable<Uint8Array>;
  /** Returns a running task's resource usage. If absent, this node reports no CPU and memory usage for autoscaling. */
  usage?(task: Task, scope: AbortSignal): Promise<ContainerUsage>;
  /** Calls `onChange` when the engine's networks, and with them the node's subnets, may have changed. Ends with the scope. */
  watchNetworks?(onChange: () => void, scope: AbortSignal): Promise<void>;
  /** Pings the engine once. Rejects with its error. A hanging engine may respond late. */
  check(scope: AbortSignal): Promise<void>;
  /** Waits until the engine is available. */
  ready(scope: AbortSignal): Promise<void>;
}

/** A task that has installed a Docker plugin. */
export interface PluginUse {
  readonly taskId: string;
  readonly nodeId: string;
  readonly serviceId: string;
  /** The plugin's name in the engine. */
  readonly name: string;
}

export type PluginUses = StoredList<PluginUse>;
