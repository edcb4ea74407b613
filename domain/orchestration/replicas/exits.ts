import { isJob, jobRunOf } from '../../model/mode.ts';
import { downSince } from '../../model/node-state.ts';
import type { Service, Task, TaskExit } from '../../model/objects.ts';
import { endedItself } from '../../model/task-phase.ts';
import { isUnhealthy } from '../../model/task-status.ts';
import { compact } from '../../common/compact.ts';
import type { View } from '../../store/view.ts';
import { type Health, healthOf, outlives, restartDelayMs, withExit } from './health.ts';
import { isIdle, newestOf, type Slot, slotsOf, wantedOf } from './slot.ts';

// Derives a replica's health from the recent exits in its slot. Each task passes these exits on to its successor, because the task
// history may be too short to show them.
// A slot is one replica with its successive tasks. Three functions return exits:
// - `exitsAfter(task)`: the exits that the task has inherited, plus the task's own exit.
// - `exitsPassedOn(task)`: what the task's successor inherits. That is `exitsAfter`, or an empty list if the task ran long enough.
// - `exitsIn(slot)`: `exitsAfter` for the task that represents the slot now.
// A task "ended by itself" (`endedItself`) if it completed, failed or was rejected, and not during its node's outage. Only that is an exit.

/** Returns the health of the replica in a slot: a `state`, how long that state has lasted (`forMs`), and the exits of any restart loop. */
export function healthIn(view: Pick<View, 'node'>, slot: Slot, now: number): Health {
  const task = currentIn(slot);
  const node = view.node(task?.nodeId ?? '');
  const exits = exitsIn(slot);
  const isRunning = task?.status.state === 'running';
  const replica = {
    isWanted: !isIdle(slot),
    isRunning,
    since: isRunning ? (task.runningAt ?? task.meta.updatedAt) : notRunningSince(slot),
    exits,
    downSince: downSince(node),
    delayMs: restartDelayMs(task?.spec),
    hasAttempts: hasAttempts(slot),
  };
  const health = healthOf(replica, now);

  // The exits do not show a task that keeps running while its health check fails.
  if (task && isUnhealthy(task) && ['up', 'recovering'].includes(health.state))
    return { ...health, state: 'unhealthy', forMs: now - notRunningSince(slot) };
  if (health.state !== 'up') return health;

  // The uptime counts at most from the last recovery of the health check. If the replica has crashed before, it also counts at most from
  // its node's return after an outage, because a returning node is ready before it reports which containers have exited.
  const hasCrashed = exits.at(-1)?.state === 'failed';
  const nodeReturnedAt = hasCrashed ? node?.backAt : undefined;
  const upSince = Math.max(nodeReturnedAt ?? -Infinity, task?.recoveredAt ?? -Infinity);
  return { ...health, forMs: Math.min(health.forMs, now - upSince) };
}

/** Describes an ended task's exit. The task's last update counts as the time of the exit. `ranMs` is 0 if the task never ran. */
const exitOf = ({ status, runningAt, meta }: Task): TaskExit =>
  compact({
    state: status.state,
    at: meta.updatedAt,
    ranMs: meta.updatedAt - (runningAt ?? meta.updatedAt),
    exitCode: status.container?.exitCode,
    reason: status.reason,
  });

/** Returns the last exits of the task's slot. The task's own exit comes last, if the task ended by itself rather than being stopped. */
export function exitsAfter(task: Task): readonly TaskExit[] {
  const { exits = [], spec, run } = task;
  if (!endedItself(task)) return exits;
  return withExit(exits, exitOf(task), { delayMs: restartDelayMs(spec), isJob: run !== undefined });
}

/**
 * Returns the exits that a task's successor inherits. If the task was stopped, for example by a reboot or a lost node, after running long
 * enough to end a restart loop, the list is empty. So the old restart loop does not come back with the successor.
 */
export function exitsPassedOn(view: View, task: Task, now: number): Task['exits'] {
  const { exits, runningAt, status, meta, nodeId } = task;
  if (endedItself(task)) return exitsAfter(task);
  if (exits === undefined || runningAt === undefined) return exits;
  // A task on a node that is down still has the state `running`. Its run counts only until the node was last known to work.
  const ranUntil =
    status.state === 'running' ? (downSince(view.node(nodeId)) ?? now) : meta.updatedAt;
  return outlives(ranUntil - runningAt, exits) ? [] : exits;
}

/**
 * Returns the task that represents the slot: the newest task that should run, or else the newest task. So if a start-first update's new
 * task has failed and was given up, the old task that still serves represents the slot.
 */
export const currentIn = (slot: Slot): Task | undefined => wantedOf(slot).at(-1) ?? newestOf(slot);

/** Returns the last exits of the slot's present spec, the oldest first. */
export function exitsIn(slot: Slot): readonly TaskExit[] {
  const current = currentIn(slot);
  if (current === undefined) return [];
  if (current.exits) return exitsAfter(current);
  // Leaders of earlier versions did not record exits, so they are derived from the task history.
  return slot.tasks
    .filter((task) => task.specVersion === current.specVersion && endedItself(task))
    .map(exitOf);
}

/** Returns when the slot's last task stopped running or, if none ever ran, when its first task was created. */
export function notRunningSince({ tasks }: Slot): number {
  const ends = tasks.flatMap(({ runningAt, meta }) =>
    runningAt === undefined ? [] : meta.updatedAt,
  );
  return ends.length > 0 ? Math.max(...ends) : (tasks[0]?.meta.createdAt ?? 0);
}

/** Reports whether a job's slot is still within its `MaxAttempts`. With a `Window`, a job can be retried beyond that, even for ever. */
export function hasAttempts(slot: Slot): boolean {
  const { run, restarts = 0, spec } = currentIn(slot) ?? {};
  const isJobTask = run !== undefined;
  const maxAttempts = spec?.RestartPolicy?.MaxAttempts;
  if (!isJobTask || !maxAttempts) return false;
  return restarts <= maxAttempts;
}

/** Returns the exits of the slot's restart loop, or an empty list if the slot is not in a restart loop. */
export const loopIn = (view: View, slot: Slot, now: number): readonly TaskExit[] =>
  healthIn(view, slot, now).loop;

/** Returns the slots of a service. For a job, only the tasks of its last run count. */
export function presentSlots(view: View, service: Service): readonly Slot[] {
  const isPresent = ({ run }: Task): boolean => !isJob(service) || run === jobRunOf(service);
  return [...slotsOf(service, [...view.tasksOfService(service.id)].filter(isPresent)).values()];
}

/** Returns the health of each of the service's replicas. */
export const replicasIn = (view: View, service: Service, now: number): readonly Health[] =>
  presentSlots(view, service).map((slot) => healthIn(view, slot, now));
