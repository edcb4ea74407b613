import type { Availability, Labels } from './spec.ts';

/** The plan of a restore. It is stored, so that an interrupted one continues with the same snapshots and servers. */
export interface SwarmRestore {
  /** The time of the state's backup, ms. */
  readonly asOf: number;
  readonly isDrill: boolean;
  /** The servers to restore to. The first one has received the swarm's state. */
  readonly servers: readonly RestoreServer[];
  readonly volumes: readonly RestoreVolume[];
  /** When the restore finished, ms. Until then the nodes are paused, and nothing is backed up. */
  readonly finishedAt?: number;
}

export interface RestoreServer {
  readonly destination: string;
  readonly isManager: boolean;
  /** The lost nodes that this server replaces. */
  readonly replaces: readonly { readonly hostname: string; readonly addr: string }[];
  readonly labels: Labels;
  readonly availability: Availability;
}

export interface RestoreVolume {
  readonly name: string;
  readonly destination: string;
  readonly snapshot?: { readonly id: string; readonly at: number; readonly bytes: number };
  /** Why it has no snapshot. */
  readonly problem?: string;
}
