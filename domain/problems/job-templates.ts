import { missingBuildOf } from '../orchestrate/job-builds.ts';
import { limits } from '../limits.ts';
import type { Service, Task } from '../model/objects.ts';
import { isAssigned } from '../model/task-phase.ts';
import { failedStartOf } from '../orchestrate/failed-start.ts';
import { jobLabels } from '../spec/job-labels.ts';
import { dispatchLabels, jobTemplateLabels } from '../spec/job-template.ts';
import type { View } from '../store/view.ts';
import { isWanted, taskStateRank } from '../task-state.ts';
import type { PlaceSearch } from './place-search.ts';
import type { Found } from './problem.ts';

/** How long a job's task may make no progress, ms. A node does not report the progress of a pull. */
const stuckMs = { unassigned: 60_000, assigned: 300_000 } as const;

type Finding = Pick<Found, 'what' | 'why' | 'since' | 'missing'>;
const cannotStart = 'cannot start its jobs';

/** A template has at most one problem, with its most specific cause. A job's own exit code is its caller's business. */
export function templateProblems(
  view: View,
  template: Service,
  places: PlaceSearch,
  now: number,
): readonly Found[] {
  const { Name: name } = template.spec;
  const unfinished = [...view.where('service', 'unfinished', name)];
  const tasks = unfinished.flatMap(({ id }) => [...view.tasksOfService(id)]);
  const finding =
    lostBuild(template) ??
    stuckJobs(tasks, places, now) ??
    failedStart(template, tasks) ??
    fullQueue(unfinished.length, [...view.where('service', 'template', name)].length);
  const next = `docker service ls --filter label=${dispatchLabels.template}=${name}`;
  return finding ? [{ kind: 'jobs-blocked', name, ids: [template.id], next, ...finding }] : [];
}

function lostBuild(template: Service): Finding | undefined {
  const { since } = missingBuildOf(template) ?? {};
  if (since === undefined) return undefined;
  const { Image } = template.spec.TaskTemplate.ContainerSpec;
  const why = `No node has its build of ${Image}, which a prune may have removed. Deploy its stack again. Jobs that have not started then use the new build.`;
  return { what: cannotStart, since, why };
}

function stuckJobs(tasks: readonly Task[], places: PlaceSearch, now: number): Finding | undefined {
  const stuck = tasks.filter(
    (task) =>
      isWanted(task.desired) &&
      taskStateRank[task.status.state] < taskStateRank.ready &&
      now - task.meta.updatedAt >= stuckMs[isAssigned(task) ? 'assigned' : 'unassigned'] &&
      (isAssigned(task) || !places.waitsForJobs(task)),
  );
  const [first] = stuck;
  if (first === undefined) return undefined;
  const { state, err } = first.status;
  const detail = err === undefined ? '' : ` (${err})`;
  const cause =
    state === 'pending' ? `waits for ${places.missingFor(first)}` : `is still ${state}${detail}`;
  const why = `Its job ${first.serviceName} ${cause}. To give up on a job, cancel it, or remove it with docker service rm.`;
  return { what: cannotStart, since: first.meta.updatedAt, why, missing: stuck.length };
}

function failedStart(template: Service, tasks: readonly Task[]): Finding | undefined {
  const { since, cause } = failedStartOf(template) ?? {};
  if (since === undefined || tasks.some(({ runningAt = 0 }) => runningAt >= since))
    return undefined;
  const why = `A job could not start, and none has started since: ${cause}.`;
  return { what: cannotStart, since, why };
}

function fullQueue(unfinished: number, all: number): Finding | undefined {
  const full = (jobs: string, remedy: string): Finding => ({
    what: 'has a full queue',
    why: `It has ${jobs}, and refuses new ones. ${remedy}.`,
  });
  if (unfinished >= limits.unfinishedJobsMax)
    return full(
      `${unfinished} unfinished jobs`,
      `Dispatch fewer at a time, or raise ${jobTemplateLabels.concurrency}`,
    );
  return all >= limits.templateJobsMax
    ? full(`${all} jobs, including retained ones`, `Shorten ${jobLabels.retain}`)
    : undefined;
}
