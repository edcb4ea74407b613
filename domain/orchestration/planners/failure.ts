import { type Task, type TaskExit, taskName } from '../../model/objects.ts';
import { currentIn, exitsIn } from '../replicas/exits.ts';
import type { Slot } from '../replicas/slot.ts';
import { isFailure } from '../../common/task-state.ts';

export const lastFailure = (tasks: readonly Task[]): Task | undefined =>
  tasks.findLast(({ status }) => isFailure(status.state));

/** Reports whether this is one of the engine's codes for a container that it could not start. The task's error then has the cause. */
const isStartError = (code: number): boolean => code >= 126 && code <= 128;

function exitText(task: Task, exit: Omit<TaskExit, 'ranMs'>, error: string | undefined): string {
  const name = taskName(task);
  const { state, reason, exitCode: code = 0 } = exit;
  if (reason === 'unhealthy') return `${name} failed its health check`;
  if (reason === 'out-of-memory') return `${name} ran out of memory`;
  if (state === 'complete') return `${name} exited with code 0`;
  const hasFailedToStart = isStartError(code) && error && task.runningAt === undefined;
  if (code === 0 || hasFailedToStart) return `${name} failed${error ? `: ${error}` : ''}`;
  // Code 137 is SIGKILL. It may be the OOM killer's, because statuses that earlier versions have stored have no `reason`.
  const isKilled = code === 137 && (task.spec.Resources?.Limits?.MemoryBytes ?? 0) > 0;
  const hint = isKilled ? ', possibly because it exceeded its memory limit' : '';
  return `${name} exited with code ${code}${hint}`;
}

/** Describes how a task has failed, for example "api.6 exited with code 1". */
export function failureText(task: Task): string {
  const { container, err, message } = task.status;
  return exitText(task, { ...task.status, exitCode: container?.exitCode ?? 0 }, err ?? message);
}

/** Describes the slot's last exit, even if its task has been pruned from the history. Returns undefined if there was none. */
export function lastExitText(slot: Slot): string | undefined {
  const current = currentIn(slot);
  const exit = exitsIn(slot).at(-1);
  if (current === undefined || exit === undefined) return undefined;
  const task = slot.tasks.findLast(
    ({ status, meta }) => status.state === exit.state && meta.createdAt <= exit.at,
  );
  return task ? failureText(task) : exitText(current, exit, undefined);
}

/** Returns how many of the slot's tasks with the present spec have exited. */
export function exitCount(slot: Slot): number {
  const { restarts = 0, status } = currentIn(slot) ?? {};
  const hasCurrentFailed = status !== undefined && isFailure(status.state);
  return Math.max(exitsIn(slot).length, restarts + (hasCurrentFailed ? 1 : 0));
}
