import type { DiskSpace } from '../../domain/common/disk-space.ts';
import type { CertificateTimes, WriteError } from '../../domain/monitoring/problems/problem.ts';
import type { ServiceSum } from '../../domain/monitoring/usage/node-sums.ts';

/** Metrics of this node that are not in the swarm's state. */
export interface NodeMetrics {
  /** The file system with the state. */
  readonly disk?: DiskSpace;
  /** The expiry and renewal times of the certificates. Absent outside of a swarm. */
  readonly certificates?: CertificateTimes;
  readonly writeError?: WriteError;
  readonly leaderChanges?: number;
  readonly busConnections?: number;
  /** The resource usage of each service on this node. Absent without the setting `service-metrics`. */
  readonly services?: readonly ServiceSum[];
  /** Lengths of the queues, by name. */
  readonly queues?: Readonly<Record<string, number>>;
}

/** Reports how long a piece of work takes. */
export interface Timer {
  /**
   * Registers a listener for the measurements.
   * @param listener receives the time and what was done, '' where there is only one kind of it
   */
  watch(listener: (ms: number, kind: string) => void): void;
}

export interface MetricsPorts {
  readonly node: () => Promise<NodeMetrics>;
  readonly stopwatches: Readonly<Record<'append' | 'command' | 'plan', Timer>>;
}
