import { errorText, Fault } from '../../domain/errors.ts';
import type { Task } from '../../domain/model/objects.ts';

export interface LogFailure {
  readonly reason: 'no-answer' | 'unreadable';
  readonly message: string;
}

/**
 * What a client is told about a log that could not be read.
 * @param older why the task's node cannot read logs; undefined if it can
 */
export function logFailureOf(
  task: Task,
  error: unknown,
  older: string | undefined,
): LogFailure | undefined {
  const { code, reason } = error instanceof Fault ? error : {};
  // The log was removed with its container: Swarm does not report those either.
  if (reason === 'no-container') return undefined;
  return code === 'Unavailable'
    ? { reason: 'no-answer', message: older ?? `node ${task.nodeId} is not available` }
    : { reason: 'unreadable', message: `task ${task.id}: ${errorText(error)}` };
}
