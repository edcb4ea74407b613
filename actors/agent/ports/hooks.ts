import type { TaskGrant } from '../../../domain/orchestration/sessions/dependency.ts';
import type { Validity } from '../../../domain/managers/ca/renewal.ts';
import type { Task } from '../../../domain/model/objects.ts';
import type { FileTarget } from '../../../domain/model/spec.ts';
import type { TemplateNode } from '../../../domain/spec/template/data.ts';
import type { FetchResult } from './fetch-result.ts';
import type { LocatedImage } from './images.ts';
import type { ContainerEndpoint, EngineDns, LocalEndpoint } from './networks.ts';

export interface ContainerFile {
  readonly source: string;
  /** Path in the container, where it is read-only. */
  readonly target: string;
  /** Whether a user's mount at the same path replaces this file. */
  readonly isDefault?: boolean;
  /** Whether the container may write to the file. */
  readonly isWritable?: boolean;
}

export interface FileOwner {
  readonly uid: number;
  readonly gid: number;
}

/** Stores files for tasks' containers, never on a disk. */
export interface FileStore {
  /**
   * Writes a file for a task and resolves with its host path. Rejects with an `EngineError`.
   * @param root owner, on this machine, of files that belong to root in the container
   */
  write(
    taskId: string,
    name: string,
    data: Uint8Array,
    target: FileTarget,
    root: FileOwner,
  ): Promise<string>;
  remove(taskId: string): Promise<void>;
}

/** Stores the bus credentials of tasks, never on a disk. A task's key never changes, and never leaves the node. */
export interface CredentialStore {
  has(taskId: string): boolean;
  /** Creates the task's directory and key unless they exist. Returns the directory's path. */
  create(taskId: string): string;
  /** Returns a certificate signing request for the task's key. */
  request(taskId: string): string;
  /** Writes the task's credentials, replacing each file atomically, and returns the certificate's validity period. */
  write(taskId: string, grant: TaskGrant): Validity;
}

/** What a hook adds to a container before it is created. */
export interface ContainerParts {
  readonly files?: readonly ContainerFile[];
  readonly engineDns?: EngineDns | undefined;
  /** `NAME=VALUE`. */
  readonly env?: readonly string[];
  /** Endpoints by the network's name in the engine. The first one is the container's main network. */
  readonly endpoints?: Readonly<Record<string, ContainerEndpoint | LocalEndpoint>>;
}

/** The machine on which a container will run. */
export interface ContainerHost {
  readonly node: TemplateNode;
  /** Owner, on this machine, of files that belong to root in the container. */
  readonly root: FileOwner;
}

export interface PullingHost extends ContainerHost {
  /** Pulls the task's image from its registry. */
  readonly pull: () => Promise<FetchResult>;
}

/** Lifecycle callbacks that provide what tasks need besides their containers. Each step may run again after a restart of the agent. */
export interface TaskHook {
  /** Runs when the leader's full set of assignments names the task: initially, and in each new session. Must not reject. */
  assigned?(task: Task, scope: AbortSignal): Promise<void>;
  /** Runs before the container is created. An `EngineError` fails the task, or delays it if it is `retryable`. */
  prepare?(task: Task, host: ContainerHost, scope: AbortSignal): Promise<ContainerParts>;
  /** Fetches an image that no registry has served. */
  image?(task: Task, scope: AbortSignal): Promise<FetchResult>;
  /**
   * Runs when no registry has served the task's image. Waits for the build that the service has pinned, and resolves with it.
   * Resolves with undefined if the image should be looked up by its name instead. Rejects with an `EngineError`.
   */
  pinnedImage?(
    task: Task,
    host: PullingHost,
    scope: AbortSignal,
  ): Promise<LocatedImage | undefined>;
  /** Runs before the container is started, however long ago it was created. A rejection fails the task. */
  starting?(task: Task, scope: AbortSignal): Promise<void>;
  /** Runs when the container has started and is healthy. The task is `running` afterwards; a rejection fails it. */
  started?(task: Task, scope: AbortSignal): Promise<void>;
  /** Runs before the container is stopped. A rejection is logged, and the container is stopped all the same. */
  stopping?(task: Task, scope: AbortSignal): Promise<void>;
  /** Runs after `stopping` in a planned stop of a routed task or a sidecar. `stopping` then runs again. A rejection is logged. */
  draining?(task: Task, scope: AbortSignal): Promise<void>;
  /** Runs when the container is removed, also for tasks of an earlier agent. It is repeated after a rejection. */
  removed?(taskId: string): Promise<void>;
}

/** The steps of all hooks together, as a controller calls them. */
export type ControllerHooks = Required<
  Pick<TaskHook, 'prepare' | 'image' | 'pinnedImage' | 'starting' | 'started' | 'stopping'>
>;
export const noHooks: ControllerHooks = {
  prepare: async () => ({}),
  image: async () => 'not-found',
  pinnedImage: async () => undefined,
  starting: async () => undefined,
  started: async () => undefined,
  stopping: async () => undefined,
};
