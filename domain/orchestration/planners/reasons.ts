import { namesakeReasons } from '../sessions/namesakes.ts';
import type { Node, Service } from '../../model/objects.ts';
import { type Reason, ReasonCounts } from '../../model/reason.ts';
import { isAsleep, scaleRuleOf } from '../../spec/labels/scale.ts';
import type { View } from '../../store/view.ts';
import type { TaskState } from '../../common/task-state.ts';
import { singleDatabasePathOf } from '../volume-placement/single-database.ts';
import { planNode } from './plan-node.ts';
import { planService } from './plan-service.ts';
import { asleepSince } from './sleep.ts';

/** What tasks wait for before they are assigned. */
const waitKindByState: Partial<Record<TaskState, 'no-address' | 'no-suitable-node'>> = {
  new: 'no-address',
  pending: 'no-suitable-node',
};

/**
 * Explains why a service differs from its spec: what its plan leaves undone, and what its tasks wait for. Computed from the present
 * state on each call, at the cost of a plan.
 * @param now wall clock, ms
 */
export function serviceReasons(view: View, serviceId: string, now: number): readonly Reason[] {
  const { changes, reasons = [] } = planService(view, serviceId, { now, newId: () => 'none' });
  const waiting = new ReasonCounts();
  const tasks = [...view.tasksOfService(serviceId)];
  // A global service has no replica count, so without this reason a new one with no tasks would look complete.
  const isNew = tasks.length === 0 && changes.length > 0;
  for (const { status } of tasks) {
    const kind = waitKindByState[status.state];
    if (kind !== undefined && status.err !== undefined) waiting.add({ kind, error: status.err });
  }
  return [
    ...(isNew ? [{ kind: 'tasks-not-created' } as const] : []),
    ...reasons,
    ...waiting.list(),
    ...scalingReasons(view, view.service(serviceId), now),
  ];
}

/** How long a service shows why its number of tasks has changed, ms. */
const scalingShownMs = 3_600_000;

function scalingReasons(view: View, service: Service | undefined, now: number): readonly Reason[] {
  if (service === undefined) return [];
  if (isAsleep(service.spec)) return [{ kind: 'sleeping', since: asleepSince(service) }];
  const { scaled, loadError } = service;
  const mayGrow = (scaleRuleOf(service.spec)?.max ?? 0) > 1;
  const path = mayGrow ? singleDatabasePathOf(view, service) : undefined;
  return [
    ...(scaled === undefined || scaled.at < now - scalingShownMs
      ? []
      : [{ kind: 'scaled-by-load', scaling: scaled } as const]),
    ...(loadError === undefined ? [] : [{ kind: 'load-unknown', error: loadError } as const]),
    ...(path === undefined ? [] : [{ kind: 'single-database', path } as const]),
  ];
}

/**
 * Explains why a node gets no tasks, or keeps those that it has.
 * @param now wall clock, ms
 */
export function nodeReasons(view: View, node: Node, now: number): readonly Reason[] {
  const { spec, status, heldUntil, restUntil, engineAwaySince, barredUntil } = node;
  const reasons: Reason[] = [];
  if (spec.Availability === 'drain') reasons.push({ kind: 'node-drained' });
  if (spec.Availability === 'pause') reasons.push({ kind: 'node-paused' });
  if (engineAwaySince !== undefined) reasons.push({ kind: 'engine-away', since: engineAwaySince });
  else if (status.state !== 'ready') reasons.push({ kind: 'node-not-ready', state: status.state });
  if (heldUntil !== undefined) reasons.push({ kind: 'tasks-held', until: heldUntil });
  if (restUntil !== undefined) reasons.push({ kind: 'node-resting', until: restUntil });
  if (barredUntil !== undefined && barredUntil > now)
    reasons.push({ kind: 'node-blocked', until: barredUntil });
  reasons.push(...namesakeReasons(view, node));
  return [...reasons, ...(planNode(view, node.id, { now, newId: () => 'none' }).reasons ?? [])];
}
