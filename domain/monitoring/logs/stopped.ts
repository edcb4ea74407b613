import { hasEndedOnNode } from '../../orchestration/sessions/ended.ts';
import type { Task } from '../../model/objects.ts';

/** The times of tasks and of their lines come from different clocks, which may differ by this much, ms. */
export const skewMs = 60_000;

/** Returns the time after which a task cannot have written a line, in ms. It is infinite while the container may still run. */
export const stoppedAt = (status: Task['status']): number =>
  hasEndedOnNode({ status }) ? status.at : Number.POSITIVE_INFINITY;
