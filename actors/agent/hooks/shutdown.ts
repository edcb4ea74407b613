import type { Task } from '../../../domain/model/objects.ts';
import { isAttachment } from '../../../domain/orchestration/network/attachable.ts';
import { type Clock, pause } from '../../../lib/clock.ts';
import { abortedError } from '../ports/executor.ts';
import type { TaskHook } from '../ports/hooks.ts';

/** Tasks share one check for this long, because each check starts a process, ms. */
const checkIntervalMs = 500;

/** Holds back new tasks while the machine shuts down, because they would be interrupted within moments. */
export function shutdownHook(clock: Clock, isShuttingDown: () => Promise<boolean>): TaskHook {
  let last = { at: -Infinity, result: Promise.resolve(false) };
  const check = (): Promise<boolean> => {
    if (clock.now() - last.at >= checkIntervalMs)
      last = { at: clock.now(), result: isShuttingDown().catch(() => false) };
    return last.result;
  };
  const hold = async (task: Task, scope: AbortSignal): Promise<void> => {
    // A user's unit may run a standalone container on an overlay network when it stops.
    if (isAttachment(task)) return;
    while (await check()) {
      await pause(clock, checkIntervalMs, scope);
      if (scope.aborted) throw abortedError();
    }
  };
  return { prepare: (task, _host, scope) => hold(task, scope).then(() => ({})), starting: hold };
}
