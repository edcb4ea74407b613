import { isJob, jobRunOf } from '../../model/mode.ts';
import { isTerminal } from '../../common/task-state.ts';
import type { Service, Task } from '../../model/objects.ts';
import { jobStateOf } from '../scheduler/job-state.ts';
import { jobBefore } from '../../spec/labels/gate.ts';
import { scheduleOf } from '../../spec/labels/schedule.ts';
import { resolveServiceName, tasksOfRun } from '../../store/lookups.ts';
import { specDifference } from './dirty.ts';
import { isGated } from './gates.ts';
import type { ServicePlanBuilder } from './service-plan-builder.ts';
import { stopUpdate } from './update-failure.ts';
import { isActive, rolloutOf } from './update-state.ts';

// Runs a service's pre-update job, such as a database migration, and holds the update until the job has succeeded.

/** How long an update waits before it runs the job, ms. `docker stack deploy` may change the job a moment after the service. */
const settleMs = 2_000;
/** How often a running job is polled, ms. The job's changes trigger only the job's own plan, and not the waiting service's plan. */
const pollEveryMs = 1_000;

/**
 * Reports whether the update may proceed because its pre-update job (`natswarm.update.before`) has succeeded, or it has none. Starts the
 * job when it is due.
 * @param count the number of tasks to report as waiting
 */
export function advanceJobBefore(builder: ServicePlanBuilder, count: number): boolean {
  const { service, now } = builder;
  const { updateProgress: progress, updateStatus } = service;
  const preUpdate = preUpdateJobOf(builder);
  if (preUpdate === undefined || progress === undefined) return true;
  if (progress.job?.isDone === true) return true;
  const { name, job } = preUpdate;
  const beginsAt = (updateStatus?.startedAt ?? 0) + settleMs;
  if (job === undefined) builder.note({ kind: 'update-job-missing', job: name }, count);
  else if (isRunForUpdate(builder, job) && jobStateOf(builder.view, job).state === 'complete') {
    const done = { id: job.id, run: jobRunOf(job), isDone: true };
    builder.patchService({ updateProgress: { ...progress, job: done } });
    return true;
  } else {
    if (progress.job === undefined && now >= beginsAt) startJobRun(builder, job);
    builder.note({ kind: 'update-job', job: job.spec.Name }, count);
  }
  builder.wake(now < beginsAt ? beginsAt : now + pollEveryMs);
  return false;
}

/** Returns the name of the job that must run before the update, and the job if it exists. Returns undefined if none must run. */
function preUpdateJobOf({ view, service }: ServicePlanBuilder) {
  const { Labels } = service.spec;
  const name = jobBefore(Labels);
  if (name === undefined || !isGated(service)) return undefined;
  const found = resolveServiceName(view, Labels, name);
  return { name, job: found !== undefined && isJob(found) ? found : undefined };
}

/** Reports whether the update has a pre-update job that has not succeeded yet, or has failed. */
export const isUnprepared = (builder: ServicePlanBuilder): boolean =>
  builder.service.updateProgress?.job?.isDone !== true && preUpdateJobOf(builder) !== undefined;

/** Reports whether the job's present run is the one that the update began, or a later one. */
function isRunForUpdate({ service }: ServicePlanBuilder, job: Service): boolean {
  const { job: begun } = service.updateProgress ?? {};
  return begun !== undefined && (begun.id !== job.id || jobRunOf(job) >= begun.run);
}

/**
 * Runs the job again, and records the run in the update. A run in progress may belong to the same deploy, so it is recorded instead.
 * If that run has an earlier spec, such as the migration of a version that was rolled back, the new run begins after its end.
 */
function startJobRun(builder: ServicePlanBuilder, job: Service): void {
  const { service, now } = builder;
  const { updateProgress: progress } = service;
  if (progress === undefined) return;
  const isInProgress = jobRunOf(job) > 0 && jobStateOf(builder.view, job).state === 'working';
  const isOutdated = (task: Task): boolean =>
    !isTerminal(task.status.state) && specDifference(job, task).rest;
  if (isInProgress && tasksOfRun(builder.view, job).some(isOutdated)) return;
  const run = isInProgress ? jobRunOf(job) : job.specVersion + 1;
  if (!isInProgress) {
    // Each new version of a job is a run. Scheduled jobs, and others with a `runVersion`, run only when that is advanced too.
    const needsRunVersion = scheduleOf(job.spec) !== undefined || job.runVersion !== undefined;
    builder.patchOther(job.id, {
      specVersion: run,
      executedAt: now,
      ...(needsRunVersion && { runVersion: run }),
    });
  }
  builder.patchService({
    updateProgress: { ...progress, job: { id: job.id, run, isDone: false } },
  });
}

/** Stops an update whose job has failed, before it has replaced a task. */
export function stopUnprepared(builder: ServicePlanBuilder): void {
  const { service, view } = builder;
  if (!isActive(service) || service.updateProgress?.job?.isDone !== false) return;
  const job = preUpdateJobOf(builder)?.job;
  if (job === undefined || !isRunForUpdate(builder, job)) return;
  const { state, error } = jobStateOf(view, job);
  if (state === 'failed')
    stopUpdate(builder, rolloutOf(service), `failure of job ${job.spec.Name}: ${error}`);
}
