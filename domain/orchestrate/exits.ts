import type { Task, TaskExit } from '../model/objects.ts';
import { endedItself } from '../model/task-phase.ts';
import { compact } from '../spec/compact.ts';
import { isFailure, isWanted } from '../task-state.ts';
import { newestOf, type Slot, wantedOf } from './slot.ts';

/** How the tasks of a slot have ended lately. Each task carries that on, because the task history may be too short to show it. */

/** A slot that ends this often within `failureWindowMs` is in a restart loop. */
export const failuresMin = 3;
export const failureWindowMs = 10 * 60_000;
/** Clean exits with at least this restart delay are a schedule, ms. */
export const scheduleDelayMs = 60_000;
/** A task that exits cleanly after a longer run may be meant to, like a worker that limits its lifetime, ms. */
const briefRunMs = 30_000;

const exitOf = ({ status, runningAt, meta }: Task): TaskExit =>
  compact({
    state: status.state,
    at: status.at,
    ranMs: meta.updatedAt - (runningAt ?? meta.updatedAt),
    exitCode: status.container?.exitCode,
    reason: status.reason,
  });

/** What the successor of a task carries. */
export const exitsAfter = (task: Task): readonly TaskExit[] =>
  [...(task.exits ?? []), ...(endedItself(task) ? [exitOf(task)] : [])].slice(-failuresMin);

/** The task that stands for the slot. A failed successor that was given up does not, while the old task serves. */
export const currentIn = (slot: Slot): Task | undefined => wantedOf(slot).at(-1) ?? newestOf(slot);

/** The last exits of the slot's present spec, the oldest first. */
export function exitsIn(slot: Slot): readonly TaskExit[] {
  const current = currentIn(slot);
  if (current === undefined) return [];
  if (current.exits) return exitsAfter(current);
  // earlier leaders have left only the history
  return slot.tasks
    .filter((task) => task.specVersion === current.specVersion && endedItself(task))
    .map(exitOf);
}

const hasLongDelay = ({ spec }: Task): boolean =>
  (spec.RestartPolicy?.Delay ?? 0) / 1e6 >= scheduleDelayMs;

/** Its task has done its work, and the restart delay is the time until the next run. */
export function isBetweenRuns(slot: Slot): boolean {
  const current = currentIn(slot);
  const waits = current?.desired === 'ready' && hasLongDelay(current);
  return waits && exitsIn(slot).at(-1)?.state === 'complete';
}

/** The recent exits of a slot that is in a restart loop; none otherwise. */
export function loopIn(slot: Slot, now: number): readonly TaskExit[] {
  const current = currentIn(slot);
  if (current === undefined) return [];
  const hasQuit = ({ ranMs }: TaskExit): boolean => ranMs < briefRunMs && !hasLongDelay(current);
  const recent = exitsIn(slot).filter(
    (exit) => exit.at > now - failureWindowMs && (isFailure(exit.state) || hasQuit(exit)),
  );
  return recent.length < failuresMin ? [] : recent;
}

/** A crash after a longer run says nothing about the next one, ms. */
export const earlyCrashMs = 60_000;

/** Its last task has crashed early, and its successor has yet to run twice as long. */
export function mayCrashAgain(slot: Slot, now: number): boolean {
  const [current, last] = [currentIn(slot), exitsIn(slot).at(-1)];
  if (!current || !isWanted(current.desired) || last?.state !== 'failed') return false;
  return last.ranMs < earlyCrashMs && now - (current.runningAt ?? now) < 2 * last.ranMs;
}
