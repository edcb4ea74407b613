/** The outcome, deadline and retention of jobs with the labels `natswarm.job.*`. */
import { limits } from '../../common/limits.ts';
import type { JobEnd } from '../../model/job-end.ts';
import { jobEndOf, jobRunOf } from '../../model/mode.ts';
import { isDown } from '../../model/node-state.ts';
import type { Service, Task } from '../../model/objects.ts';
import { awaitsContainer, isStartFailure } from '../../model/task-phase.ts';
import { printableLine } from '../../common/printable.ts';
import { shellWord } from '../../common/shell.ts';
import { hasOutcome, jobDurationIn, removalObstacle } from '../../spec/labels/job.ts';
import { scheduleOf } from '../../spec/labels/schedule.ts';
import { hostOfNode, tasksOfRun } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { isFailure, isTerminal } from '../../common/task-state.ts';
import { recordStart } from './failed-start.ts';
import { isChangingImage } from './job-image.ts';
import type { ServicePlanBuilder } from './service-plan-builder.ts';
import { completionOf, isIdle, newestOf } from '../replicas/slot.ts';

type Verdict = Omit<JobEnd, 'run' | 'at'>;

/** Returns when a finished job is removed, ms, or `Infinity` if the job is kept or has not finished. */
export function expiryOf(job: Service): number {
  const end = jobEndOf(job);
  // Scheduled jobs and the jobs of a stack file are never removed. A `jobDigest` marks a one-off job, which is never part of a stack file.
  if (end === undefined || removalObstacle(job.spec, job.jobDigest !== undefined)) return Infinity;
  return end.at + (jobDurationIn(job.spec.Labels, 'retain') ?? Infinity);
}

/** Records the outcome once, and stops what is left of the run. Call it after the restart policy has been applied. */
export function concludeJob(builder: ServicePlanBuilder): void {
  const { service, now } = builder;
  if (jobEndOf(service) === undefined) {
    if (!hasOutcome(service)) return;
    const verdict = verdictOfTasks(builder) ?? verdictOfDeadline(builder) ?? verdictOfWait(builder);
    if (verdict === undefined) return;
    recordStart(builder, verdict.outcome, printableCause(verdict.cause));
    const cause = printableCause(causeFor(builder, verdict));
    builder.patchService({ jobEnd: { ...verdict, cause, run: jobRunOf(service), at: now } });
  }
  for (const slot of builder.slots.values())
    for (const task of slot.tasks)
      if (task.status.state !== 'complete') builder.shutdown(slot, task);
  builder.wake(expiryOf(builder.service));
}

/** Truncates a cause and makes it printable, because it may quote text from a node. */
const printableCause = (cause: string): string =>
  printableLine(cause.slice(0, limits.clientEventTextMax));

/**
 * Returns the cause to record. A job that was dispatched from a job template gets only a summary, because the engine's errors quote
 * images, paths and commands, which the template's caller is not permitted to see.
 */
function causeFor(
  { service, view }: ServicePlanBuilder,
  { outcome, cause, exitCode }: Verdict,
): string {
  const { dispatch, spec } = service;
  if (dispatch === undefined || outcome === 'succeeded' || outcome === 'lost') return cause;
  const summary = {
    failed: exitCode === undefined ? 'failed' : `exited with code ${exitCode}`,
    'not-started': 'did not start',
    'timed-out': 'did not finish by its deadline',
  }[outcome];
  const { reason } = tasksOfRun(view, service).at(-1)?.status ?? {};
  return `${summary}${reason ? ` (${reason})` : ''}; see "docker service ps --no-trunc ${shellWord(spec.Name)}"`;
}

/** Returns the outcome to record for a job that a user cancels: `failed` if a task may have run, and otherwise `not-started`. */
export function cancellationOf(view: View, job: Service, at: number): JobEnd {
  const outcome = mayAnyHaveRun(tasksOfRun(view, job)) ? 'failed' : 'not-started';
  return { run: jobRunOf(job), at, outcome, cause: 'cancelled', isCancelled: true };
}

/** Returns the run's outcome once every slot has completed or will not be restarted, or undefined while the run continues. */
function verdictOfTasks(builder: ServicePlanBuilder): Verdict | undefined {
  const { service, slots, view } = builder;
  const total = service.spec.Mode.ReplicatedJob?.TotalCompletions ?? 0;
  const incompleteSlots = [...slots.values()].filter((slot) => completionOf(slot) === undefined);
  if (slots.size < total || !incompleteSlots.every(isIdle)) return undefined;
  if (incompleteSlots.some((slot) => isChangingImage(builder, slot))) return undefined;
  if (incompleteSlots.length === 0)
    return { outcome: 'succeeded', cause: 'exited with code 0', exitCode: 0 };
  const verdicts = incompleteSlots
    .flatMap((slot) => newestOf(slot) ?? [])
    .map((one) => failureOf(view, one));
  const [first] = verdicts;
  if (first?.outcome !== 'not-started') return first;
  // callers take `not-started` to mean that nothing was done
  const hasOtherRun = mayAnyHaveRun([...slots.values()].flatMap(({ tasks }) => tasks));
  return hasOtherRun ? { ...first, outcome: 'failed' } : first;
}

/** Reports whether a task may have run. A short task may never be reported as running, so only a start failure rules out a run. */
const mayHaveRun = ({ nodeId, runningAt, status }: Task): boolean =>
  nodeId !== '' && (runningAt !== undefined || !isStartFailure(status));

const mayAnyHaveRun = (tasks: readonly Task[]): boolean =>
  tasks.some(mayHaveRun) || isPruned(tasks);

/** Reports whether no task of the job has started, as far as their nodes have reported. */
export function hasNeverStarted(view: View, job: Service): boolean {
  const tasks = tasksOfRun(view, job);
  return !isPruned(tasks) && tasks.every((task) => awaitsContainer(task) || !mayHaveRun(task));
}

function failureOf(view: View, task: Task): Verdict {
  const { state, err, message, container } = task.status;
  if (!isFailure(state)) return { outcome: 'lost', cause: lossOf(view, task) };
  // a container that has not exited has the code 0
  const exit = container?.exitCode ? { exitCode: container.exitCode } : {};
  return { outcome: mayHaveRun(task) ? 'failed' : 'not-started', cause: err ?? message, ...exit };
}

function lossOf(view: View, { nodeId, displaced }: Task): string {
  const node = view.node(nodeId);
  const name = `node ${hostOfNode(view, nodeId)}`;
  if (displaced) return `its task was preempted on ${name}`;
  if (node === undefined) return `${name} was removed`;
  if (isDown(node)) return `${name} is down`;
  return node.spec.Availability === 'drain' ? `${name} was drained` : `${name} stopped its task`;
}

/** Returns the run's outcome if `natswarm.job.timeout` has expired. Otherwise it requests a new plan for that time. */
function verdictOfDeadline(builder: ServicePlanBuilder): Verdict | undefined {
  const { spec, executedAt, meta } = builder.service;
  const timeoutMs = jobDurationIn(spec.Labels, 'timeout') ?? Infinity;
  // scheduled runs begin by the wall clock
  const now = scheduleOf(spec) === undefined ? builder.now : builder.wallNow;
  const leftMs = (executedAt ?? meta.createdAt) + timeoutMs - now;
  if (leftMs > 0) {
    builder.wake(builder.now + leftMs);
    return undefined;
  }
  const tasks = [...builder.slots.values()].flatMap((slot) => slot.tasks);
  const error = tasks.findLast(({ status }) => status.err !== undefined)?.status.err;
  const detail = `within ${timeoutMs / 1_000} s${error === undefined ? '' : `: ${error}`}`;
  return mayAnyHaveRun(tasks)
    ? { outcome: 'timed-out', cause: `did not finish ${detail}` }
    : { outcome: 'not-started', cause: `did not start ${detail}` };
}

/** How long the task of a `natswarm run` may wait with an error, ms. Some errors, such as those after an election, pass by themselves. */
const runWaitMs = 5_000;

/** Returns the outcome of a `natswarm run` that gets no node, address or image. Unlike a service, it does not wait for them. */
function verdictOfWait(builder: ServicePlanBuilder): Verdict | undefined {
  const [task] = builder.service.attendance ? tasksOfRun(builder.view, builder.service) : [];
  if (task === undefined) return undefined;
  const { err, message, reason } = task.status;
  const isStuck = (task.nodeId === '' && Boolean(err)) || reason === 'build-missing';
  if (!isStuck) return undefined;
  const endsAt = task.meta.createdAt + runWaitMs;
  if (builder.now >= endsAt) return { outcome: 'not-started', cause: err ?? message };
  builder.wake(endsAt);
  return undefined;
}

/** Reports whether some earlier tasks of the run are missing from the history, so that it is unknown whether they ran. */
function isPruned(tasks: readonly Task[]): boolean {
  const ids = new Set(tasks.map(({ id }) => id));
  return tasks.some(({ replaces }) => replaces !== undefined && !ids.has(replaces));
}

/** Reports whether every task of the present run has stopped writing, and is still on a node that can serve its log. */
export function hasFinalLogs(view: View, job: Service): boolean {
  const tasks = tasksOfRun(view, job);
  // It was cancelled in its queue.
  if (job.executedAt === undefined && jobEndOf(job)?.isCancelled) return true;
  const isReadable = ({ nodeId, status }: Task): boolean =>
    isTerminal(status.state) &&
    status.container !== undefined &&
    view.node(nodeId) !== undefined &&
    !isDown(view.node(nodeId));
  return tasks.length > 0 && !isPruned(tasks) && tasks.filter(mayHaveRun).every(isReadable);
}
