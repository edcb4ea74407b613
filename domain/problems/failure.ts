import { type Task, taskName } from '../model/objects.ts';
import { isFailure } from '../task-state.ts';
import { failuresMin, failureWindowMs } from './problem.ts';

const hasFailed = ({ status }: Task): boolean => isFailure(status.state);

/** The recent failures of a slot with the present spec, oldest first; none if there are too few to matter. */
export function repeatedFailures(
  tasks: readonly Task[],
  specVersion: number,
  now: number,
): readonly Task[] {
  const recent = tasks.filter(
    (task) =>
      hasFailed(task) && task.specVersion === specVersion && task.status.at > now - failureWindowMs,
  );
  return recent.length < failuresMin ? [] : recent;
}

export const lastFailure = (tasks: readonly Task[]): Task | undefined => tasks.findLast(hasFailed);

/** `api.6 exited with code 1`. */
export function failureText(task: Task): string {
  const { container, err, message } = task.status;
  const code = container?.exitCode ?? 0;
  if (code === 0) return `${taskName(task)} failed: ${err ?? message}`;
  const limit = task.spec.Resources?.Limits?.MemoryBytes ?? 0;
  const isKilled = code === 137 && limit > 0;
  const hint = isKilled ? ', possibly because it exceeded its memory limit' : '';
  return `${taskName(task)} exited with code ${code}${hint}`;
}
