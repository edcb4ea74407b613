import { limits } from '../../common/limits.ts';
import { isDown } from '../../model/node-state.ts';
import type { Service, Task } from '../../model/objects.ts';
import { isAssigned, awaitsContainer } from '../../model/task-phase.ts';
import { missingBuildOf } from '../../orchestration/planners/job-builds.ts';
import { placeholderTask } from '../../orchestration/planners/new-task.ts';
import { shellWord } from '../../common/shell.ts';
import { jobLabels } from '../../spec/labels/job.ts';
import { dispatchLabels, jobTemplateLabels } from '../../spec/job-template.ts';
import { hostOfNode } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { listed } from '../../common/words.ts';
import type { PlaceSearch } from './place-search.ts';
import type { Found } from './problem.ts';

/** How long a job's task may make no progress, ms. A node does not report the progress of a pull. */
const stuckMs = { unassigned: 60_000, assigned: 300_000 } as const;

type Finding = Pick<Found, 'what' | 'why' | 'since' | 'next' | 'missing'>;
const cannotStart = 'cannot start its jobs';

/**
 * Returns at most one problem of a job template, which is a service from which callers dispatch jobs. The most specific cause wins.
 * A job's exit code is no problem here, because it concerns only the job's caller.
 * @param places Explains why no node accepts a task.
 */
export function templateProblems(
  view: View,
  template: Service,
  places: PlaceSearch,
  now: number,
): readonly Found[] {
  const { Name: name } = template.spec;
  const unfinished = [...view.where('service', 'unfinished', name)];
  const tasks = unfinished.flatMap(({ id }) => [...view.tasksOfService(id)]);
  const stuck = tasks.filter((task) => isStuck(task, places, now));
  const finding =
    lostBuild(template) ??
    stuckJobs(view, stuck, places) ??
    failedStart(view, template, tasks, places) ??
    fullQueue(unfinished.length, [...view.where('service', 'template', name)].length);
  const next = `docker service ls --filter label=${dispatchLabels.template}=${shellWord(name)}`;
  return finding ? [{ kind: 'jobs-blocked', name, ids: [template.id], next, ...finding }] : [];
}

/** Reports a template whose locally built image no node has any more. */
function lostBuild(template: Service): Finding | undefined {
  const { since } = missingBuildOf(template) ?? {};
  if (since === undefined) return undefined;
  const { Image } = template.spec.TaskTemplate.ContainerSpec;
  const why = `No node has its build of ${Image}, which a prune may have removed. Deploy its stack again. Jobs that have not started then use the new build.`;
  return { what: cannotStart, since, why };
}

/** Reports whether a job's task has waited too long for its container. Waiting for capacity that other jobs use is normal queueing. */
function isStuck(task: Task, places: PlaceSearch, now: number): boolean {
  const { status, meta } = task;
  if (!awaitsContainer(task)) return false;
  if (isAssigned(task))
    return status.reason === 'build-missing' || now - meta.updatedAt >= stuckMs.assigned;
  const waitsForJobs = (): boolean => places.hasJobs && !places.obstacleBesideJobs(task);
  return now - meta.createdAt >= stuckMs.unassigned && !waitsForJobs();
}

function waitText(view: View, task: Task, places: PlaceSearch): string {
  const { state, err, reason } = task.status;
  if (state === 'pending') return `waits for ${places.missingFor(task)}`;
  if (reason !== 'build-missing') return `is still ${state}${err === undefined ? '' : ` (${err})`}`;
  const down = [...view.list('node')].filter(isDown).map(({ id }) => hostOfNode(view, id));
  const advice = down.length > 0 ? `. Start or remove ${listed(down)}, which may have it` : '';
  return `waits for its build, which no available node offers${advice}`;
}

function stuckJobs(view: View, stuck: readonly Task[], places: PlaceSearch): Finding | undefined {
  const [first] = stuck;
  if (first === undefined) return undefined;
  const { serviceName: job, meta } = first;
  return {
    what: cannotStart,
    since: meta.updatedAt,
    why: `Its job ${job} ${waitText(view, first, places)}. To give up on a job, cancel it, or remove it with docker service rm.`,
    next: `docker service ps --no-trunc ${shellWord(job)}`,
    missing: stuck.length,
  };
}

/** Reports the template's last job that could not start, unless another one has started since. */
function failedStart(
  view: View,
  template: Service,
  tasks: readonly Task[],
  places: PlaceSearch,
): Finding | undefined {
  if (template.failedStart === undefined) return undefined;
  const { since, nodeId, cause } = template.failedStart;
  if (tasks.some(({ runningAt = 0 }) => runningAt >= since)) return undefined;
  // An empty node ID means that the job was never scheduled.
  if (nodeId !== '') {
    const why = `A job could not start on ${hostOfNode(view, nodeId)}, and none has started on any node since: ${cause}.`;
    return { what: cannotStart, since, why };
  }
  // The job may have missed its deadline only because of other jobs or a reboot. So report it only if a new job would get no node either.
  const obstacle = places.obstacleBesideJobs(placeholderTask(template, 0, since));
  if (obstacle === undefined) return undefined;
  const why = `A job got no node before its deadline, and none would get one now: ${obstacle}.`;
  return { what: cannotStart, why };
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
