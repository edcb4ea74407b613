// What a service's status means for a deploy: whether to go on waiting, and the text that the user sees meanwhile.

import type { ServiceStatus } from '../model/api-service.ts';
import { areTasksDone } from '../model/convergence.ts';
import { isJob } from '../model/mode.ts';
import type { Task } from '../model/objects.ts';
import { isDeadRoute } from '../proxy/ports.ts';
import { isCrashing } from '../orchestration/replicas/health.ts';
import { canEnd, mayFinish } from '../spec/labels/compose.ts';
import { isMemberSpec } from '../spec/labels/quorum.ts';
import { hasCompleted, hasExited, hasFailed, type ObservedService } from './observed-service.ts';
import { isResting, serviceStatusOf } from './service-status.ts';

/** Whether a deploy of one service has finished, with the text for the user. */
export interface ServiceProgress {
  readonly state: 'done' | 'waiting' | 'failed';
  readonly text: string;
}

interface ProgressOptions {
  /** The leader has yet to act on the service's spec. */
  readonly isUpdateDue?: boolean;
  /** A completed rollback is the wanted result. */
  readonly isRollback?: boolean;
  /** What the service's update waits for. */
  readonly gate?: string | undefined;
}

const inParentheses = (text: string | undefined): string => (text ? ` (${text})` : '');

/** Returns the error of the newest failed task. If tasks have only exited cleanly, returns a text that says so. */
function lastExitText(tasks: readonly Task[]): string | undefined {
  const ended = tasks.filter(hasExited).sort((a, b) => b.meta.createdAt - a.meta.createdAt);
  const failed = ended.find(hasFailed);
  return failed ? failed.status.err : ended[0] && 'a task exited with code 0';
}

/**
 * Returns whether a deploy of the service is done, has failed or must wait, and why.
 * In the service's status, `TaskReason` describes only the tasks, and `Reason` also takes the service's update into account.
 */
export function progressOf(
  observed: ObservedService,
  options: ProgressOptions = {},
): ServiceProgress {
  const { service, tasks } = observed;
  const { spec, updateStatus: update } = service;
  const status = serviceStatusOf(observed, options.isUpdateDue);
  const { Reason, TaskReason, Running, Desired } = status;
  if (status.IsTemplate) return { state: 'done', text: 'job template' };
  // The next run of a scheduled job may be days away.
  if (Reason === 'scheduled') return { state: 'done', text: 'scheduled' };
  const cause = inParentheses(status.Error);
  const isFinal = Reason === 'failed' || spec.TaskTemplate.RestartPolicy?.Condition === 'none';
  if (TaskReason === 'failed' && isFinal) return { state: 'failed', text: `failed${cause}` };
  if (isJob(service)) {
    const text = `${Running}/${Desired} complete`;
    return Reason === 'completed'
      ? { state: 'done', text }
      : { state: 'waiting', text: text + cause };
  }
  // A service that has rolled itself back runs well, but not in the version that was deployed.
  const hasRolledBack = update?.state === 'rollback_completed' && !options.isRollback;
  if (Reason === 'paused' || hasRolledBack) {
    // The update's message keeps Swarm's wording, because programs match it. That wording names only a task ID, so the cause is appended.
    const { state, message = `update ${state}`, startedAt = 0 } = update ?? {};
    const ofUpdate = tasks.filter(({ meta }) => meta.createdAt >= startedAt);
    const why = inParentheses(lastExitText(ofUpdate) ?? status.Error);
    return { state: 'failed', text: message + why };
  }
  return replicaProgressOf(observed, status, options);
}

/** Returns the progress of a service that is not a job, and whose update has not failed. */
function replicaProgressOf(
  { service, tasks, slots, replicas }: ObservedService,
  { Reason, TaskReason, Running, Desired, Exited, Error: error }: ServiceStatus,
  { isRollback, gate }: ProgressOptions,
): ServiceProgress {
  const latest = slots.map(([task]) => task);
  // Such a task listens only on an address that the proxy cannot reach, such as 127.0.0.1. Waiting does not fix that.
  const dead = latest.find(isDeadRoute);
  // A rollback is about to replace such a task, so the task does not fail a rollback.
  if (dead !== undefined && !isRollback) return { state: 'failed', text: dead.status.err ?? '' };
  const text = `${Running}/${Desired} running${Exited > 0 ? `, ${Exited} complete` : ''}`;
  const cause = inParentheses(error);
  const runsWithError = latest.find(({ status }) => status.state === 'running' && status.err);
  const remark = inParentheses(runsWithError?.status.err);
  if (Reason === 'updating' || Reason === 'rolling-back') {
    // For a replicated database, both texts are shown, because one member's error does not explain why the other members wait.
    const gateText = inParentheses(gate);
    const why = isMemberSpec(service.spec) ? gateText + cause : cause || gateText;
    return { state: 'waiting', text: `${text}, updating${why || remark}` };
  }
  // A restart loop is recognized only after several exits, and the service runs between them. So any crashing replica means waiting.
  if (replicas.some(isCrashing)) {
    const doubt = Reason === 'restart-loop' ? ', restart loop' : ', after a crash';
    const why = cause || inParentheses(lastExitText(tasks));
    return { state: 'waiting', text: text + (Running >= Desired ? doubt : '') + why };
  }
  return areTasksDone(TaskReason) || isResting(replicas, Desired)
    ? { state: 'done', text: text + remark }
    : { state: 'waiting', text: text + (cause || remark) };
}

/** A warning about tasks that have exited and will not restart. */
export interface FinalExits {
  /** The rest of a sentence that begins with the service's name. */
  readonly what: string;
  readonly remedy: string;
}

/** Describes the tasks that have exited and will not restart. Returns undefined if there are none, and for a job. */
export function finalExitsOf(observed: ObservedService): FinalExits | undefined {
  const { service, slots } = observed;
  const { spec } = service;
  if (isJob(service) || !canEnd(spec)) return undefined;
  const { Running, Desired } = serviceStatusOf(observed);
  const neverRestarts = spec.TaskTemplate.RestartPolicy?.Condition === 'none';
  const { length } = slots.filter(
    ([latest]) => hasCompleted(latest) || (neverRestarts && latest.status.state === 'failed'),
  );
  if (Running >= Desired || length === 0) return undefined;
  return {
    what: `exited and will not restart (${length}/${Desired} tasks)`,
    remedy: mayFinish(spec.Labels)
      ? 'To keep it running, set "restart: always" and deploy again.'
      : 'To keep it running, set "restart: always", or the restart condition "any".',
  };
}
