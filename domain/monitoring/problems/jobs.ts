import { isGlobal, jobEndOf } from '../../model/mode.ts';
import { type Service, taskName } from '../../model/objects.ts';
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
  const sinceIn = (slot: Slot): number => job.failingSince ?? seriesStartOf(exitsIn(slot)) ?? now;
  const failing = presentSlots(view, job).filter((slot) => {
    // A slot within its `MaxAttempts` is reported when those are used up. But a schedule may replace each run before that, so failures
    // that began in an earlier run count now.
    if (hasAttempts(slot) && sinceIn(slot) >= (job.executedAt ?? 0)) return false;
    const exits = exitsIn(slot);
    const isLong = exits.length >= failuresMin || now - sinceIn(slot) >= retriedMs;
    return exits.length > 0 && isLong && !isIdle(slot) && completionOf(slot) === undefined;
  });
  const [first] = failing;
  if (first === undefined) return [];
  const { Name: name } = job.spec;
  const why = `${lastExitText(first)}. This run has failed ${counted(exitCount(first), 'time')}, and is still being retried. Read docker service logs ${shellWord(name)}.`;
  const since = sinceIn(first);
  const missing = failing.length;
  return [{ kind: 'job-failed', name, what: 'keeps failing', since, why, ids: [job.id], missing }];
}

/** Finds slots of the present run that failed for good, and a scheduled run that has not begun. */
export function jobProblems(view: View, service: Service, now: number): readonly Found[] {
  const slots = presentSlots(view, service);
  // An idle slot has no task that should run. Without a completed task, it has failed for good.
  const failed = slots.filter((slot) => isIdle(slot) && completionOf(slot) === undefined);
  const failedTasks = failed
    .flatMap(({ tasks }) => tasks)
    .sort((a, b) => a.status.at - b.status.at);
  const failure = lastFailure(failedTasks);
  // A task that was stopped without a failure counts only in a replicated job. A global job is not expected to run on a lost node.
  const last = failure ?? (isGlobal(service) ? undefined : failedTasks.at(-1));
  const common = { name: service.spec.Name, ids: [service.id] };
  const problems: Found[] = [];
  const end = jobEndOf(service);
  const stopped = end ? `was stopped: ${end.cause}` : 'has lost its node';
  if (last !== undefined)
    problems.push({
      ...common,
      kind: 'job-failed',
      what: `has ${counted(failed.length, 'failed task')}`,
      since: last.meta.updatedAt,
      why: `${failure ? failureText(last) : `${taskName(last)} ${last.isCancelled ? 'was cancelled' : stopped}`}. Run it again with docker service update --force ${shellWord(service.spec.Name)}.`,
      missing: failed.length,
    });
  const dueAt = scheduleOf(service.spec) && service.nextRunAt;
  if (dueAt !== undefined && now - dueAt >= problemGraceMs) {
    const isRunning = slots.some((slot) => !isIdle(slot));
    problems.push({
      ...common,
      kind: 'run-missed',
      what: 'missed a run',
      since: dueAt,
      why: isRunning
        ? 'The previous run has not finished. The label natswarm.schedule.overlap sets the overlap policy.'
        : 'The run will start as soon as the swarm has a leader.',
    });
  }
  return problems;
}
