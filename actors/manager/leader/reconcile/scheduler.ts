import type { Task } from '../../../../domain/model/objects.ts';
import { runsHealthy } from '../../../../domain/model/task-status.ts';
import { switchesEncryption } from '../../../../domain/orchestration/network/encryption.ts';
import type { RealUse } from '../../../../domain/orchestration/scheduler/real-use.ts';
import { Scheduler } from '../../../../domain/orchestration/scheduler/schedule.ts';
import { startLabel } from '../../../../domain/spec/labels/read.ts';
import { quorumLabel } from '../../../../domain/spec/labels/quorum.ts';
import { directoriesLabel, volumeLabels } from '../../../../domain/spec/labels/volume.ts';
import type { Applied } from '../../../../domain/store/changes.ts';
import { isTerminal, isWanted } from '../../../../domain/common/task-state.ts';
import { type TraceSpan, tracer } from '../../../../lib/tracer.ts';
import { changedId } from '../../traces.ts';
import {
  type ClusterReconciler,
  commitPlan,
  promptPace,
  type ReconcilerPorts,
} from './reconciler.ts';

/** Returns the reconciler that assigns pending tasks to nodes. Each plan is one "pass" over all pending tasks. */
export function schedulerOf(
  ports: ReconcilerPorts & { readonly realUse: RealUse },
): ClusterReconciler {
  const scheduler = new Scheduler(ports.view, ports.realUse);
  return {
    name: 'scheduler',
    pace: promptPace,
    observe(applied) {
      scheduler.observe(applied);
      // A task is "displaced" when a task of higher priority preempts it, or when an operation needs its volume.
      for (const change of applied)
        if (change.kind === 'task' && change.after?.displaced === true && !change.before?.displaced)
          ports.report('task_displaced', { task: change.id, service: change.after.serviceName });
      if (applied.some(switchesEncryption)) return true;
      // `isKeeping`: the last pass denied a task the resources that are reserved for a replica that is being replaced.
      // `isAwaiting`: tasks were waiting in the last pass, for example for other services.
      if (scheduler.isKeeping && applied.some(mayEndReservation)) return true;
      return applied.some(concernsScheduler) || (scheduler.isAwaiting && applied.some(mayEndWait));
    },
    async plan() {
      let spans: readonly TraceSpan[] = [];
      const outcome = await commitPlan(ports, { part: 'scheduler' }, (view, ctx) => {
        const { more, ...pass } = scheduler.pass(view, ctx);
        spans = tracer.continue('schedule', () => pass.changes.map(changedId));
        // If the pass has left work undone, the next one follows at once.
        return { ...pass, ...(more && { wakeAt: ctx.now }) };
      });
      for (const span of spans) span.end();
      for (const { kind, id, reason } of scheduler.takeFailures())
        ports.report(
          'scheduling_failed',
          { [kind === 'node' ? 'member' : kind]: id, reason },
          'warn',
        );
      return outcome;
    },
  };
}

/**
 * Reports whether a change needs a scheduling pass: a node, a volume or its policy has changed, a task waits for a node, or a task has
 * freed resources. A task frees resources when it ends, and again when the ended task is no longer wanted.
 */
function concernsScheduler({ kind, before, after }: Applied): boolean {
  if (kind === 'task') return needsPass(before, after);
  if (kind === 'service' || kind === 'cluster')
    return [volumeLabels.policy, directoriesLabel].some(
      (name) => before?.spec.Labels?.[name] !== after?.spec.Labels?.[name],
    );
  return kind === 'node' || kind === 'volume' || kind === 'home' || kind === 'hostPaths';
}

/** Reports whether a change may unblock tasks that wait for dependencies: a task became healthy, or a start or quorum label changed. */
function mayEndWait({ kind, before, after }: Applied): boolean {
  if (kind === 'service')
    return [startLabel, quorumLabel].some(
      (name) => before?.spec.Labels[name] !== after?.spec.Labels[name],
    );
  return kind === 'task' && runsHealthy(after) && !runsHealthy(before);
}

/**
 * Reports whether a change may free resources that are reserved for a replacement task. Any change of a service may do so, as may a
 * change of a task that holds such a reservation (`oldReservation`).
 */
const mayEndReservation = ({ kind, before }: Applied): boolean =>
  kind === 'service' || (kind === 'task' && before?.oldReservation !== undefined);

/** Reports whether a task is pending, or has freed resources. */
function needsPass(before: Task | undefined, after: Task | undefined): boolean {
  if (after?.status.state === 'pending') return true;
  if (before === undefined) return false;
  const hadEnded = isTerminal(before.status.state);
  if (!hadEnded) return after === undefined || isTerminal(after.status.state);
  // An ended task frees resources once more when it is deleted or no longer wanted.
  const isStillWanted = after !== undefined && isWanted(after.desired);
  return isWanted(before.desired) && !isStillWanted;
}
