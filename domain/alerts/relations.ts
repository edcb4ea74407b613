import type { Alert } from '../model/alerting.ts';
import { isJob, jobRunOf } from '../model/mode.ts';
import { isRebooting } from '../maintenance/labels.ts';
import type { View } from '../store/view.ts';
import { isFailure, isTerminal, isWanted } from '../task-state.ts';
import { failureWindowMs, type Problem, type ProblemKind } from '../problems/problem.ts';
import { activeBackupOf } from '../volumes/backup.ts';
import { hostOfNode } from '../volumes/copies.ts';
import { mountsOf } from '../volumes/mounts.ts';

/** What alerts need to know about a problem. */
export interface Problem extends Problem {
  /** What it is about. They stay the same when a problem changes its kind, or is grouped with others. */
  readonly subjects: readonly string[];
  /** Routine work may cause it for a while. */
  readonly isPlanned: boolean;
}

const ofNode: readonly string[] = [
  'manager-unreachable',
  'node-down',
  'node-resting',
] satisfies ProblemKind[];
const ofTasks: readonly ProblemKind[] = ['service-short', 'tasks-failing', 'update-stopped'];
const ofLostNode: readonly ProblemKind[] = [
  'service-short',
  'volume-unavailable',
  'domain-failing',
];
/** A problem that begins within this time of another event may follow from it, ms. */
const togetherMs = 180_000;

function subjectsOf({ kind, ids, name }: Problem): readonly string[] {
  const noun = ofNode.includes(kind) ? 'node' : ofTasks.includes(kind) ? 'service' : kind;
  return (ids.length > 0 ? ids : [name]).map((id) => `${noun}/${id}`);
}

/** It was just deployed or scaled, or waits for the backup or the move of a volume. */
function isBusy(view: View, id: string, since: number): boolean {
  const service = view.service(id);
  const tasks = [...view.tasksOfService(id)];
  // its restart policy has given up
  if (tasks.length > 0 && !tasks.some(({ desired }) => isWanted(desired))) return false;
  if (service === undefined || since - service.meta.updatedAt < 60_000) return true;
  return mountsOf(service).some(
    ({ Source = '' }) => view.get('home', Source)?.transfer ?? activeBackupOf(view, Source),
  );
}

function isPlanned(view: View, { kind, ids, missing, since = 0 }: Problem): boolean {
  if (ofNode.includes(kind)) return ids.every((id) => isRebooting(view.node(id)));
  if (ofLostNode.includes(kind) || kind === 'no-leader')
    if ([...view.list('node')].some(isRebooting)) return true;
  if (kind === 'service-short') return ids.every((id) => isBusy(view, id, since));
  // it waits for its turn
  return kind === 'backup-failed' && ids.length > 0 && missing === 0;
}

export const problemOf = (view: View, problem: Problem): Problem => ({
  ...problem,
  subjects: subjectsOf(problem),
  isPlanned: isPlanned(view, problem),
});

/** Whether it is a job whose next run has begun. That hides its failure, but does not resolve it. */
function isAtWork(view: View, subject: string): boolean {
  const job = view.service(/^(?:backup|job)-failed\/(.*)/.exec(subject)?.[1] ?? '');
  if (job === undefined || !isJob(job) || jobRunOf(job) === 0) return false;
  const run = [...view.tasksOfService(job.id)].filter((task) => task.run === jobRunOf(job));
  return (
    run.length === 0 ||
    run.some(({ desired, status }) => isWanted(desired) && !isTerminal(status.state))
  );
}

/** Whether the service's tasks have yet to show that they keep running. */
function isOnProbation(view: View, subject: string, now: number): boolean {
  const service = view.service(subject.slice('service/'.length));
  return [...view.tasksOfService(service?.id ?? '')].some(({ desired, status, specVersion }) =>
    isFailure(status.state)
      ? specVersion === service?.specVersion && now - status.at < failureWindowMs
      : isWanted(desired) && (status.state !== 'running' || now - status.at < 60_000),
  );
}

/** Whether its absence proves nothing yet: an update also ends a restart loop, until the new tasks have failed as often. */
export const isUndecided = (view: View, { kind, subjects }: Alert, now: number): boolean =>
  subjects.some((one) =>
    kind === 'tasks-failing' ? isOnProbation(view, one, now) : isAtWork(view, one),
  );

type Cause = Pick<Alert, 'kind' | 'subjects' | 'since'>;

/** @param since when the problem began */
export function followsFrom(problem: Problem, since: number, cause: Cause): boolean {
  if (ofNode.includes(cause.kind))
    return ofLostNode.includes(problem.kind) && Math.abs(since - cause.since) <= togetherMs;
  return problem.serviceIds?.some((id) => cause.subjects.includes(`service/${id}`)) === true;
}

/** The errors of tasks that have run may quote their output. */
export function withoutOutput(view: View, text: string): string {
  const errors = [...view.list('task')].flatMap(({ status }) =>
    status.state === 'failed' && status.err ? status.err : [],
  );
  return errors
    .sort((a, b) => b.length - a.length)
    .reduce((rest, error) => rest.replaceAll(error, 'see its task'), text);
}

export function nextCommand(view: View, { kind, ids: [id = ''] }: Problem): string {
  if (ofNode.includes(kind)) return `docker node inspect --pretty ${hostOfNode(view, id)}`;
  if (kind === 'backup-failed') return 'natswarm recovery status';
  if (kind === 'domain-failing') return 'natswarm proxy ls';
  if (kind === 'alert-failing') return 'natswarm alert ls';
  if (kind === 'consumer-stalled') return 'natswarm client ls';
  if (kind.startsWith('volume-')) return 'natswarm volume ls';
  const service = view.service(id);
  return service ? `docker service ps --no-trunc ${service.spec.Name}` : 'natswarm doctor';
}
