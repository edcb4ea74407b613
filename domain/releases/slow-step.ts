import type { Service, Task } from '../model/objects.ts';
import { mayOverlap } from '../orchestration/planners/update-state.ts';
import { isAwaited } from '../proxy/backends.ts';
import { drainLabel } from '../spec/labels/drain.ts';
import { isNodeUp } from '../store/lookups.ts';
import type { View } from '../store/view.ts';
import { isWanted } from '../common/task-state.ts';

/** The durations from which a task's stop or start counts as slow, ms. */
const slowMs = { stop: 8_000, start: 15_000 } as const;

/** Explains a long stop or start. It is not the task's error, because a healthy application may be slow, and errors raise alerts. */
export function slowStepOf(view: View, service: Service, now: number): string | undefined {
  for (const task of view.tasksOfService(service.id)) {
    const { status, desired, meta, nodeId, sockets } = task;
    const ms = isNodeUp(view, nodeId) ? now - meta.updatedAt : 0;
    const isStopping = status.state === 'running' && !isWanted(desired);
    if (isStopping && ms >= slowMs.stop && isAwaited(view, service))
      return `visitors wait while the old task finishes its requests and stops; ${mayOverlap(view, service) ? 'use the update order start-first, or ' : ''}shorten the drain with the label ${drainLabel}`;
    // nodes report sockets only after the health check has passed
    if (status.state === 'starting' && isWanted(desired) && !sockets && ms >= slowMs.start)
      return healthText(task, ms);
  }
  return undefined;
}

/** Matches a health check's program and local URL. Its other words may be passwords, which must not appear in the log of a pipeline. */
const harmless = /^[\w./-]{1,60}(?!\S)|https?:\/\/(?:localhost|127\.0\.0\.1)[\w:./-]{0,60}/g;

function healthText({ spec }: Task, waitedMs: number): string | undefined {
  const { Test, StartPeriod = 0, Interval, Retries } = spec.ContainerSpec.Healthcheck ?? {};
  const command = Test?.slice(1).join(' ');
  if (!command) return undefined;
  const shown = command.match(harmless)?.slice(0, 2).join(' ') ?? '';
  const leftMs = (StartPeriod + (Retries || 3) * (Interval || 30e9)) / 1e6 - waitedMs;
  return `the health check "${shown}${shown === command ? '' : ' …'}" has not passed yet; about ${Math.max(1, Math.round(leftMs / 60_000))} min left until the task fails`;
}
