import type { Stored } from './objects.ts';

/** Where a service's replicas have written to local disks through bind mounts. Like a `VolumeHome`, it outlives the service. */
export interface HostPaths extends Stored {
  /** The service's name. */
  readonly id: string;
  /** The oldest first. */
  readonly paths: readonly HostPath[];
}

/** A writable bind mount whose node has reported it on a local disk. The swarm neither tracks nor backs up its files. */
export interface HostPath {
  /** The replica that has written to it. */
  readonly slot: number;
  readonly path: string;
  readonly nodeId: string;
  /** The node's hostname, which messages need after the node was removed. */
  readonly hostname: string;
  /** The task for which it was recorded, until its container has started. If that never happens, the record is dropped. */
  readonly firstTask?: string | undefined;
  /** A user who retires or removes the node has given up the files. That ends if the node becomes active again. */
  readonly isAbandoned?: true | undefined;
}

/**
 * The kinds of storage behind a bind mount. `other`: a network file system, one of an unknown type, a socket or a system directory.
 * `unknown`: the node could not find out.
 */
export const pathStorages = ['local', 'other', 'unknown'] as const;
export type PathStorage = (typeof pathStorages)[number];
