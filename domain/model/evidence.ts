import type { Stored, Task } from './objects.ts';

/**
 * A failed task that has left its service's task history, and whose container and log are kept. Its ID is that of the service, so a
 * service has at most one. It is not stored as a task, so no decision about tasks can see it.
 */
export interface Evidence extends Stored {
  /** The task as it was when it left the history. */
  readonly task: Task;
}
