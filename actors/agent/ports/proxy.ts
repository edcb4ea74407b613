import type { Task } from '../../../domain/model/objects.ts';
import type { FrontSettings, Site } from '../../../domain/model/proxy.ts';
import type { TaskSockets } from '../../../domain/model/sockets.ts';
import type { CheckedSite } from '../../../domain/proxy/checks.ts';
import type { Connection } from '../../../domain/proxy/streams.ts';
import type { FileOwner } from './hooks.ts';

export interface ProxyConfig {
  readonly sites: readonly Site[];
  readonly front: FrontSettings;
  /** This node's address on the proxy network. */
  readonly gateway: string;
  /** The key thumbprint of the swarm's ACME account. */
  readonly thumbprint: string;
}

/** This node's side of its proxy containers and routed tasks. */
export interface ProxyHost {
  /** Creates the directory for a task's configuration in memory, and resolves with its path. */
  prepare(taskId: string, root: FileOwner): Promise<string>;
  /** Replaces the configuration of those tasks that have a directory, atomically. */
  write(taskIds: readonly string[], config: ProxyConfig): Promise<void>;
  /** Responds to ACME challenges from now on. Does nothing while the proxy network does not exist here. */
  listen(config: ProxyConfig): Promise<void>;
  /** Observes a running proxy: the certificates that it serves, and the backends that it reaches. */
  check(
    taskId: string,
    sites: readonly Site[],
    scope: AbortSignal,
  ): Promise<readonly CheckedSite[]>;
  /** Closes a proxy's connections to tasks whose hosts have stopped responding. Resolves with their addresses. */
  cutLost(taskId: string, scope: AbortSignal): Promise<readonly string[]>;
  routed(task: Task): RoutedTask;
  close(): void;
}

/** The network of a routed task on this node. Listings resolve with undefined once its container has ended. */
export interface RoutedTask {
  sockets(): Promise<TaskSockets | undefined>;
  /** Lists the task's connections that come from the given proxy addresses. */
  connections(proxies: readonly string[]): Promise<readonly Connection[] | undefined>;
  close(connections: readonly Connection[]): Promise<void>;
}
