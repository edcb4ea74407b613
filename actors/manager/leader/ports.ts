import type { Bus } from '../../../bus/ports.ts';
import type { LeaderTerm } from '../../../bus/protocol.ts';
import type { FreeSpaceLevel } from '../../../domain/common/disk-space.ts';
import type { Registry } from '../../../supervisors/registry.ts';
import type { Runtime } from '../../../lib/runtime.ts';
import type { Replica } from '../replica/replica.ts';
import type { Committer } from './committer.ts';

/** What all parts of a leader share during its term. */
export interface TermPorts extends Runtime {
  readonly nodeId: string;
  readonly term: LeaderTerm;
  readonly bus: Bus;
  readonly registry: Registry;
  readonly replica: Pick<Replica, 'store' | 'watch'>;
  readonly committer: Pick<Committer, 'propose' | 'now'>;
  /** Reports whether this leader holds the lease, and so may serve the cluster's requests. */
  readonly mayServe: () => boolean;
  /** Returns the level of free space on the managers' disks. */
  readonly diskSpace: () => FreeSpaceLevel;
}
