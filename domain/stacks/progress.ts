import { compareText } from '../ids.ts';
import { taskCounts } from '../model/convergence.ts';
import type { ApiService, ApiTask } from '../model/docker-api.ts';
import { isCrashing } from '../replicas/health.ts';
import { isDeadRoute } from '../proxy/ports.ts';
import { mayFinish } from '../spec/compose-labels.ts';
import { isMemberSpec } from '../spec/quorum-label.ts';
import {
  areTasksDone,
  canEnd,
  hasExited,
  hasFailed,
  isJob,
  isResting,
  replicasFrom,
  type StatusContext,
  serviceStatusOf,
  slotsOf,
} from './service-status.ts';

export interface ServiceProgress {
  readonly state: 'done' | 'waiting' | 'failed';
  readonly text: string;
}

interface ProgressContext extends StatusContext {
  readonly isRollback?: boolean;
  /** What its update waits for. */
  readonly gate?: string | undefined;
}

const aside = (text: string | undefined): string => (text ? ` (${text})` : '');

/** Why the newest of these tasks has failed, or else exited. */
function exitAmong(tasks: readonly ApiTask[]): string | undefined {
  const ended = tasks.filter(hasExited).sort((a, b) => compareText(b.CreatedAt, a.CreatedAt));
  const failed = ended.find(hasFailed);
  return failed ? failed.Status.Err : ended[0] && 'a task exited with code 0';
}

/** What a service's status means for a deploy. `tasks` are its own. */
export function progressOf(
  service: ApiService,
  tasks: readonly ApiTask[],
  { isRollback = false, gate, ...context }: ProgressContext,
): ServiceProgress {
  const { Spec: spec, UpdateStatus: update } = service;
  const { replicas = replicasFrom(service, tasks, context.now) } = context;
  const status = serviceStatusOf(service, tasks, { ...context, replicas });
  const { Reason, TaskReason, Running, Desired, Exited } = status;
  if (status.IsTemplate) return { state: 'done', text: 'job template' };
  // its next run may be days away
  if (Reason === 'scheduled') return { state: 'done', text: 'scheduled' };
  const cause = aside(status.Error);
  // no further attempt will come
  const isFinal = Reason === 'failed' || spec.TaskTemplate.RestartPolicy?.Condition === 'none';
  if (TaskReason === 'failed' && isFinal) return { state: 'failed', text: `failed${cause}` };
  if (isJob(spec)) {
    const text = `${Running}/${Desired} complete`;
    return Reason === 'completed'
      ? { state: 'done', text }
      : { state: 'waiting', text: text + cause };
  }
  // a service that has rolled itself back runs well, but not in the version that was deployed
  if (Reason === 'paused' || (update?.State === 'rollback_completed' && !isRollback)) {
    // the message keeps Swarm's words, which programs match, and which name only a task's ID
    const { State, Message = `update ${State}`, StartedAt = '' } = update ?? {};
    const own = tasks.filter(({ CreatedAt }) => Date.parse(CreatedAt) >= Date.parse(StartedAt));
    return { state: 'failed', text: Message + aside(exitAmong(own) ?? status.Error) };
  }
  const latest = slotsOf(service, tasks).flatMap(([task]) => task?.Status ?? []);
  const dead = latest.find(isDeadRoute);
  // a rollback replaces such a task, so it is no reason to give up on one
  if (dead !== undefined && !isRollback) return { state: 'failed', text: dead.Err ?? '' };
  const text = `${Running}/${Desired} running${Exited > 0 ? `, ${Exited} complete` : ''}`;
  const remark = aside(latest.find(({ State, Err }) => State === 'running' && Err)?.Err);
  if (Reason === 'updating' || Reason === 'rolling-back') {
    // the error of one member does not say why the others wait
    const why = isMemberSpec(spec) ? aside(gate) + cause : cause || aside(gate);
    return { state: 'waiting', text: `${text}, updating${why || remark}` };
  }
  // a restart loop takes several exits to show, and in between its service runs
  if (replicas.some(isCrashing)) {
    const doubt = Reason === 'restart-loop' ? ', restart loop' : ', after a crash';
    const why = cause || aside(exitAmong(tasks));
    return { state: 'waiting', text: text + (Running >= Desired ? doubt : '') + why };
  }
  return areTasksDone(TaskReason) || isResting(replicas, Desired)
    ? { state: 'done', text: text + remark }
    : { state: 'waiting', text: text + (cause || remark) };
}

const mayHaveExited = (service: ApiService): boolean => {
  const { running, desired } = taskCounts(service);
  return !isJob(service.Spec) && canEnd(service.Spec) && running < desired;
};

export interface ExitedService {
  readonly name: string;
  /** Continues the name. */
  readonly what: string;
  readonly remedy: string;
}

/** The services, other than jobs, with tasks that have exited and will not restart. */
export const exitedServices = (
  services: readonly ApiService[],
  tasks: readonly ApiTask[],
): readonly ExitedService[] =>
  services.filter(mayHaveExited).flatMap((service) => {
    const { ID, Spec: spec } = service;
    const isNever = spec.TaskTemplate.RestartPolicy?.Condition === 'none';
    const final = isNever ? ['complete', 'failed'] : ['complete'];
    const own = tasks.filter(({ ServiceID }) => ServiceID === ID);
    const exited = slotsOf(service, own).filter(([latest]) =>
      final.includes(latest?.Status.State ?? ''),
    );
    if (exited.length === 0) return [];
    return {
      name: spec.Name,
      what: `exited and will not restart (${exited.length}/${taskCounts(service).desired} tasks)`,
      remedy: mayFinish(spec.Labels ?? {})
        ? 'To keep it running, set "restart: always" and deploy again.'
        : 'To keep it running, set "restart: always", or the restart condition "any".',
    };
  });
