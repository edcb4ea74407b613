/** The job of a `natswarm run` is a "copy" of a service: it runs one command with that service's image, settings and data. */
import type { Original, TaskSpec } from './spec.ts';

/** The lease by which a client keeps its copy. The leader removes a copy whose client is silent. */
export interface Attendance {
  /** When the client must have renewed the lease, ms. */
  readonly dueAt: number;
  /** How many such deadlines in a row the client has missed. */
  readonly missed: number;
  /** The container is created, but does not start until the client has attached to it. */
  readonly isHeld: boolean;
}

/** Reports whether the task belongs to a copy. It tolerates the malformed specs that earlier versions may have stored. */
export const isCopy = ({ spec }: { readonly spec: TaskSpec }): boolean =>
  spec?.CopyOf !== undefined;

/**
 * Returns a copy's task with the service and slot of its original, and any other task unchanged. Templates, secret drivers and volume
 * claims use the result, so that a copy gets the values and the data of its original.
 */
export const asOriginal = <T extends Original & { readonly spec: TaskSpec }>(task: T): T =>
  isCopy(task) ? { ...task, ...task.spec.CopyOf } : task;
