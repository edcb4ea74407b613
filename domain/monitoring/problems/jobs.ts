import { isGlobal, jobEndOf } from '../../model/mode.ts';
import { type Service, type Task, taskName } from '../../model/objects.ts';
import { exitsIn, hasAttempts, presentSlots } from '../../orchestration/replicas/exits.ts';
import { failuresMin, seriesStartOf } from '../../orchestration/replicas/health.ts';
import { completionOf, isIdle, type Slot } from '../../orchestration/replicas/slot.ts';
import { shellWord } from '../../common/shell.ts';
import { scheduleOf } from '../../spec/labels/schedule.ts';
import type { View } from '../../store/view.ts';
import {
  exitCount,
  failureText,
  lastExitText,
  lastFailure,
} from '../../orchestration/planners/failure.ts';
import { counted } from '../../common/words.ts';
import { problemGraceMs, type Found } from './problem.ts';

/** A job's first failure is reported after this time, even if the attempts since are too slow for a restart loop, ms. */
const retriedMs = 180_000;

/** Finds a job that keeps failing. The default restart policy retries it forever, so it would never count as failed. */
export function retriedJobProblems(view: View, job: Service, now: number): readonly Found[] {
  const failingSince = (slot: Slot): number =>
    job.failingSince ?? seriesStartOf(exitsIn(slot)) ?? now;
  const failing = presentSlots(view, job).filter((slot) => {
    // A slot within its `MaxAttempts` is reported when those are used up. But a schedule may replace each run before that, so failures
    // that began in an earlier run count now.
    if (hasAttempts(slot) && failingSince(slot) >= (job.executedAt ?? 0)) return false;
    const exits = exitsIn(slot);
    const isLong = exits.length >= failuresMin || now - failingSince(slot) >= retriedMs;
    return exits.length > 0 && isLong && !isIdle(slot) && completionOf(slot) === undefined;
  });
  const [first] = failing;
  if (first === undefined) return [];
  const { Name: name } = job.spec;
  const why = `${lastExitText(first)}. This run has failed ${counted(exitCount(first), 'time')}, and is still being retried. Read docker service logs ${shellWord(name)}.`;
  const since = failingSince(first);
  const missing = failing.length;
  return [{ kind: 'job-failed', name, what: 'keeps failing', since, why, ids: [job.id], missing }];
}

/** Finds slots of the present run that failed for good, and a scheduled run that has not begun. */
export function jobProblems(view: View, service: Service, now: number): readonly Found[] {
  const slots = presentSlots(view, service);
  return [...failedRun(service, slots), ...missedRun(service, slots, now)];
}

/** Reports the slots (the job's replicas) that have failed for good. */
function failedRun(service: Service, slots: readonly Slot[]): readonly Found[] {
  // An idle slot has no task that should run. Without a completed task, it has failed for good.
  const failedSlots = slots.filter((slot) => isIdle(slot) && completionOf(slot) === undefined);
  const tasks = failedSlots.flatMap((slot) => slot.tasks).sort((a, b) => a.status.at - b.status.at);
  const failedTask = lastFailure(tasks);
  // A task that was stopped without a failure counts only in a replicated job. A global job is not expected to run on a lost node.
  const reportedTask = failedTask ?? (isGlobal(service) ? undefined : tasks.at(-1));
  if (reportedTask === undefined) return [];
  const cause = failedTask ? failureText(failedTask) : stopText(service, reportedTask);
  return [
    {
      name: service.spec.Name,
      ids: [service.id],
      kind: 'job-failed',
      what: `has ${counted(failedSlots.length, 'failed task')}`,
      since: reportedTask.meta.updatedAt,
      why: `${cause}. Run it again with docker service update --force ${shellWord(service.spec.Name)}.`,
      missing: failedSlots.length,
    },
  ];
}

/** Explains why a job's task ended although it neither failed nor completed. */
function stopText(job: Service, task: Task): string {
  if (task.isCancelled) return `${taskName(task)} was cancelled`;
  const end = jobEndOf(job);
  if (end) return `${taskName(task)} was stopped: ${end.cause}`;
  return `${taskName(task)} has lost its node`;
}

/** Reports a scheduled run that is overdue. */
function missedRun(service: Service, slots: readonly Slot[], now: number): readonly Found[] {
  const dueAt = scheduleOf(service.spec) && service.nextRunAt;
  const isOverdue = dueAt !== undefined && now - dueAt >= problemGraceMs;
  if (!isOverdue) return [];
  const isRunning = slots.some((slot) => !isIdle(slot));
  return [
    {
      name: service.spec.Name,
      ids: [service.id],
      kind: 'run-missed',
      what: 'missed a run',
      since: dueAt,
      why: isRunning
        ? 'The previous run has not finished. The label natswarm.schedule.overlap sets the overlap policy.'
        : 'The run will start as soon as the swarm has a leader.',
    },
  ];
}
