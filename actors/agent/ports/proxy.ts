import type { Site } from '../../../domain/model/proxy.ts';
import type { FileOwner } from './hooks.ts';

export interface ProxyConfig {
  readonly sites: readonly Site[];
  /** This node's address on the proxy network. */
  readonly gateway: string;
  /** Of the swarm's ACME account. */
  readonly thumbprint: string;
}

/** This node's side of its proxy containers. */
export interface ProxyHost {
  /** Creates the directory for a task's configuration in memory, and resolves with its path. */
  prepare(taskId: string, root: FileOwner): Promise<string>;
  /** Replaces the configuration of those tasks that have a directory, atomically. */
  write(taskIds: readonly string[], config: ProxyConfig): Promise<void>;
  /** Responds to ACME challenges from now on. Does nothing while the proxy network does not exist here. */
  listen(config: ProxyConfig): Promise<void>;
  close(): void;
}
