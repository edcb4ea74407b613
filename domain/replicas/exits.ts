import { isJob, jobRunOf } from '../model/mode.ts';
import { downSince } from '../model/node-state.ts';
import type { Service, Task, TaskExit } from '../model/objects.ts';
import { endedItself } from '../model/task-phase.ts';
import { isUnhealthy } from '../model/task-status.ts';
import { compact } from '../spec/compact.ts';
import type { View } from '../store/view.ts';
import { type Health, healthOf, outlives, restartDelayMs, withExit } from './health.ts';
import { isIdle, newestOf, type Slot, slotsOf, wantedOf } from './slot.ts';

/** How the tasks of a slot have ended lately. Each task carries that on, because the task history may be too short to show it. */

const exitOf = ({ status, runningAt, meta }: Task): TaskExit =>
  compact({
    state: status.state,
    at: meta.updatedAt,
    ranMs: meta.updatedAt - (runningAt ?? meta.updatedAt),
    exitCode: status.container?.exitCode,
    reason: status.reason,
  });

/** The last exits of the task's slot, ending with its own if it has ended by itself. */
export function exitsAfter(task: Task): readonly TaskExit[] {
  const { exits = [], spec, run } = task;
  if (!endedItself(task)) return exits;
  return withExit(exits, exitOf(task), { delayMs: restartDelayMs(spec), isJob: run !== undefined });
}

/** What the successor of a task carries. A reboot or a lost node does not revive a restart loop that the task has outlived. */
export function exitsPassedOn(view: View, task: Task, now: number): Task['exits'] {
  const { exits, runningAt, status, meta, nodeId } = task;
  if (endedItself(task)) return exitsAfter(task);
  if (exits === undefined || runningAt === undefined) return exits;
  const ranUntil =
    status.state === 'running' ? (downSince(view.node(nodeId)) ?? now) : meta.updatedAt;
  return outlives(ranUntil - runningAt, exits) ? [] : exits;
}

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

/** When the last task stopped running; in a slot where none ever ran, when the first one was created. */
export function lackingSince({ tasks }: Slot): number {
  const ends = tasks.flatMap(({ runningAt, meta }) =>
    runningAt === undefined ? [] : meta.updatedAt,
  );
  return ends.length > 0 ? Math.max(...ends) : (tasks[0]?.meta.createdAt ?? 0);
}

/** With a `Window`, a job can be retried beyond its `MaxAttempts`, even for ever. */
export function hasAttempts(slot: Slot): boolean {
  const { run, restarts = 0, spec } = currentIn(slot) ?? {};
  return run !== undefined && restarts <= (spec?.RestartPolicy?.MaxAttempts || -1);
}

export function healthIn(view: Pick<View, 'node'>, slot: Slot, now: number): Health {
  const {
    status,
    meta,
    runningAt = meta?.updatedAt ?? now,
    recoveredAt = -Infinity,
    spec,
    nodeId = '',
  } = currentIn(slot) ?? {};
  const node = view.node(nodeId);
  const exits = exitsIn(slot);
  const isRunning = status?.state === 'running';
  const since = isRunning ? runningAt : lackingSince(slot);
  const policy = { delayMs: restartDelayMs(spec), hasAttempts: hasAttempts(slot) };
  const health = healthOf(
    { isWanted: !isIdle(slot), isRunning, since, exits, downSince: downSince(node), ...policy },
    now,
  );
  if (status && isUnhealthy({ status }) && ['up', 'recovering'].includes(health.state))
    return { ...health, state: 'unhealthy', forMs: now - lackingSince(slot) };
  if (health.state !== 'up') return health;
  // A node is ready again before it reports what has exited meanwhile, so its outage is no uptime for a replica that has crashed before.
  const backAt = exits.at(-1)?.state === 'failed' ? node?.backAt : undefined;
  const upSince = Math.max(backAt ?? -Infinity, recoveredAt);
  return { ...health, forMs: Math.min(health.forMs, now - upSince) };
}

export const loopIn = (view: View, slot: Slot, now: number): readonly TaskExit[] =>
  healthIn(view, slot, now).loop;

/** Of a job, only the last run counts. */
export function presentSlots(view: View, service: Service): readonly Slot[] {
  const isPresent = ({ run }: Task): boolean => !isJob(service) || run === jobRunOf(service);
  return [...slotsOf(service, [...view.tasksOfService(service.id)].filter(isPresent)).values()];
}

export const replicasIn = (view: View, service: Service, now: number): readonly Health[] =>
  presentSlots(view, service).map((slot) => healthIn(view, slot, now));
