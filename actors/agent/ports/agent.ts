import type { Bus } from '../../../bus/ports.ts';
import type { TaskStatus } from '../../../domain/model/objects.ts';
import type { Registry } from '../../../supervisors/registry.ts';
import type { Report } from '../../../lib/report.ts';
import type { Runtime } from '../../../lib/runtime.ts';

/** Ports for those parts of an agent that reach the leader. */
export interface UplinkPorts extends Pick<Runtime, 'clock' | 'random'> {
  readonly nodeId: string;
  /** The message bus, which may be disconnected. */
  readonly bus: Bus;
  readonly log: Report;
}

/** Ports for those parts of an agent that run actors. */
export interface AgentPartPorts extends Pick<Runtime, 'clock' | 'wallNow'> {
  readonly nodeId: string;
  readonly log: Report;
  readonly registry?: Registry;
  /** Aborting it stops the part and its actors. Containers keep running. */
  readonly scope: AbortSignal;
}

/** A short list on the node's disk. */
export interface StoredList<T> {
  read(): readonly T[];
  write(items: readonly T[]): void;
}

/** Receives every status of every task; keeps the newest until the leader has acknowledged it. */
export interface StatusReporter {
  report(taskId: string, status: TaskStatus): void;
}
