import { isGlobal, jobRunOf } from '../model/mode.ts';
import { type Service, taskName } from '../model/objects.ts';
import { completionOf, isIdle, slotsOf } from '../orchestrate/slot.ts';
import { scheduleOf } from '../spec/schedule-labels.ts';
import type { View } from '../store/view.ts';
import { failureText, lastFailure } from './failure.ts';
import { counted } from '../words.ts';
import { patienceMs, type Problem } from './problem.ts';

/** Finds slots of the present run that failed for good, and a scheduled run that has not begun. */
export function jobProblems(view: View, service: Service, now: number): readonly Problem[] {
  const run = [...view.tasksOfService(service.id)].filter((task) => task.run === jobRunOf(service));
  const slots = [...slotsOf(service, run).values()];
  const failed = slots.filter((slot) => isIdle(slot) && completionOf(slot) === undefined);
  const given = failed.flatMap(({ tasks }) => tasks).sort((a, b) => a.status.at - b.status.at);
  const failure = lastFailure(given);
  const last = failure ?? (isGlobal(service) ? undefined : given.at(-1));
  const about = { name: service.spec.Name, ids: [service.id] };
  const problems: Problem[] = [];
  if (last !== undefined)
    problems.push({
      ...about,
      kind: 'job-failed',
      what: `has ${counted(failed.length, 'failed task')}`,
      since: last.status.at,
      why: `${failure ? failureText(last) : `${taskName(last)} ${last.isCancelled ? 'was cancelled' : 'has lost its node'}`}. Run it again with docker service update --force ${service.spec.Name}.`,
      missing: failed.length,
    });
  const dueAt = scheduleOf(service.spec) && service.nextRunAt;
  if (dueAt !== undefined && now - dueAt >= patienceMs) {
    const isAtWork = slots.some((slot) => !isIdle(slot));
    problems.push({
      ...about,
      kind: 'run-missed',
      what: 'missed a run',
      since: dueAt,
      why: isAtWork
        ? 'The previous run has not finished. The label natswarm.schedule.overlap sets the overlap policy.'
        : 'The run will start as soon as the swarm has a leader.',
      missing: 0,
    });
  }
  return problems;
}
