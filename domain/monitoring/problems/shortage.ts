import { absenceOf, isDown } from '../../model/node-state.ts';
import { isRebooting } from '../../spec/labels/reboot.ts';
import { isGlobal } from '../../model/mode.ts';
import type { Node, Service } from '../../model/objects.ts';
import { isUnhealthy } from '../../model/task-status.ts';
import { currentIn, notRunningSince } from '../../orchestration/replicas/exits.ts';
import { isIdle, type Slot } from '../../orchestration/replicas/slot.ts';
import { nodeMatches, parseConstraints } from '../../spec/constraint.ts';
import { neededBy } from '../../orchestration/scheduler/start-order.ts';
import { hostOfNode, isNodeUp } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { isTerminal } from '../../common/task-state.ts';
import { awaitedVolume } from './awaited-volume.ts';
import { failureText, lastExitText, lastFailure } from '../../orchestration/planners/failure.ts';
import type { PlaceSearch } from './place-search.ts';
import { isLacking, isWorking } from './slots.ts';
import { counted, listed } from '../../common/words.ts';
import { downSubject, type Found, namesMax, problemGraceMs } from './problem.ts';

/*
 * Reports services that run fewer replicas than they should, in two steps. `shortageOf` counts the missing replicas of one service, and
 * finds their most frequent cause. `shortageProblems` then merges the services with the same cause into one problem, so that one outage
 * is not reported once for every service.
 */

/** A service that has had too few tasks for a while. */
export interface Shortage {
  readonly service: Service;
  readonly running: number;
  readonly wanted: number;
  readonly missing: number;
  readonly since: number;
  /** The most frequent cause among the missing replicas. */
  readonly cause: Cause;
  readonly tasksWithCause: number;
  /** The nodes, volumes and services (such as `node/<id>`) whose own problems would explain the shortage. */
  readonly explainingSubjects: readonly string[];
}

/** The words that follow a number of tasks in a message, in the singular and the plural: "is waiting for…", "are waiting for…". */
interface Cause {
  readonly one: string;
  readonly many: string;
  /** The variant for alerts. It omits the advice in a task's error, which may be to give data up. */
  readonly forAlerts?: Cause;
}
const waitsFor = (what: string): Cause => stateCause(`waiting for ${what}`);
const stateCause = (how: string): Cause => ({ one: `is ${how}`, many: `are ${how}` });

/**
 * Returns the service's shortage of running replicas, or undefined if it has none or has not had it for long.
 * @param slots The service's existing slots. A slot is one replica's identity across successive tasks.
 * @param candidates The slots that may count as missing. Slots in a restart loop are left out, because another problem reports them.
 * @param places Explains why no node accepts a task.
 */
export function shortageOf(
  view: View,
  service: Service,
  slots: readonly Slot[],
  candidates: readonly Slot[],
  places: PlaceSearch,
  now: number,
): Shortage | undefined {
  const slotsNotRunning = candidates.filter((slot) => isLacking(view, service, slot, now));
  const replicas = service.spec.Mode.Replicated?.Replicas ?? 1;
  const lostNodes = lostNodesOf(view, service, slots);
  const wanted = isGlobal(service) ? slots.length + lostNodes.length : replicas;
  // A replica is short in one of two ways: its slot exists and nothing runs in it, or its slot has not been created.
  const uncreatedCount = Math.max(0, wanted - slots.length);
  const uncreatedSince = lostNodes[0]?.outages?.at(-1)?.at ?? service.meta.updatedAt;
  const since = Math.min(
    ...slotsNotRunning.map((slot) => shortSince(view, slot)),
    uncreatedCount > 0 ? uncreatedSince : Number.POSITIVE_INFINITY,
  );
  // If no replica is short, `since` is infinite, and this returns too.
  if (now - since < problemGraceMs) return undefined;
  const running = slots.filter((slot) => isWorking(view, slot, now)).length;
  // After a scale down, a surplus replica may keep running in place of a replica that waits. Then nothing is missing.
  if (running >= wanted) return undefined;
  const uncreatedCause =
    lostNodes.length > 0
      ? waitsFor('a node that is down')
      : stateCause('not created yet (requires a leader)');
  const [cause, tasksWithCause] = mostFrequent([
    ...slotsNotRunning.map((slot) => causeOf(view, slot, places)),
    ...Array<Cause>(uncreatedCount).fill(uncreatedCause),
  ]);
  const missing = slotsNotRunning.length + uncreatedCount;
  const explainingSubjects = [
    ...lostNodes.map(({ id }) => `node/${id}`),
    ...slotsNotRunning.flatMap((slot) => explainingSubjectsOf(view, slot)),
  ];
  return { service, running, wanted, missing, since, cause, tasksWithCause, explainingSubjects };
}

/**
 * Returns since when the slot has had no running task.
 * A task on a lost node reports no end, and a later change to it, such as by an update, must not postpone the shortage.
 */
function shortSince(view: View, slot: Slot): number {
  const last = slot.tasks.findLast(({ runningAt }) => runningAt !== undefined);
  const node = last?.status.state === 'running' ? view.node(last.nodeId) : undefined;
  const { since = Number.POSITIVE_INFINITY, until = 0 } = (node && absenceOf(node)) ?? {};
  // On a node that is down, the task counts as running until the node's grace period ends (`until`), if it has one.
  return Math.min(notRunningSince(slot), Math.max(since, until));
}

/**
 * Returns the down nodes on which a global service without any slot should run.
 * A global service wants no task on a node that is down. Without this list, 0 of 0 tasks would count as complete.
 */
export function lostNodesOf(view: View, service: Service, slots: readonly Slot[]): readonly Node[] {
  if (!isGlobal(service) || slots.length > 0) return [];
  const constraints = parseConstraints(service.spec.TaskTemplate.Placement?.Constraints ?? []);
  return [...view.list('node')].filter(
    (node) =>
      isDown(node) &&
      (node.spec.Availability !== 'drain' || isRebooting(node)) &&
      nodeMatches(constraints, node),
  );
}

/** Returns the subjects (`node/<id>`, `service/<id>`, a volume) whose own problems would explain why nothing runs in the slot. */
function explainingSubjectsOf(view: View, slot: Slot): readonly string[] {
  const task = currentIn(slot);
  const volume = task && awaitedVolume(view, task);
  const nodeIds = [
    ...slot.tasks.slice(-2).map(({ nodeId }) => nodeId),
    volume?.nodeId,
    task?.awaitedNodeId,
  ];
  return [
    ...nodeIds.flatMap((id) => (id ? `node/${id}` : [])),
    ...(volume?.subject ? [volume.subject] : []),
    ...(task ? [...neededBy(task, view)].map((id) => `service/${id}`) : []),
  ];
}

/** Describes for the message why nothing runs in the slot. */
function causeOf(view: View, slot: Slot, places: PlaceSearch): Cause {
  const task = currentIn(slot);
  if (task === undefined || isIdle(slot)) {
    const failed = lastFailure(slot.tasks);
    const last = failed === undefined ? '' : `: ${failureText(failed)}`;
    return stateCause(`not restarted because of the restart policy${last}`);
  }
  const { state, err } = task.status;
  const volume = awaitedVolume(view, task);
  const alertVariant = volume && { forAlerts: waitsFor(volume.text) };
  if (task.nodeId === '' && task.awaitedNodeId && isRebooting(view.node(task.awaitedNodeId)))
    return waitsFor(`the reboot of node ${hostOfNode(view, task.awaitedNodeId)}`);
  if (state === 'pending' && err !== undefined)
    return { ...waitsFor(places.missingFor(task)), ...alertVariant };
  if (state === 'new' && err !== undefined) return waitsFor(`an address: ${err}`);
  if (task.nodeId !== '' && !isNodeUp(view, task.nodeId))
    return {
      ...stateCause(`on node ${hostOfNode(view, task.nodeId)}, which is down`),
      ...alertVariant,
    };
  if (isUnhealthy(task)) return { one: 'fails its health check', many: 'fail their health checks' };
  const last = lastExitText(slot);
  if (task.desired === 'ready' || isTerminal(state))
    return waitsFor(`the restart delay${last ? `: ${last}` : ''}`);
  const detail = err ?? (state === 'starting' ? 'not healthy yet' : undefined);
  return stateCause(`still ${state}${detail ? ` (${detail})` : ''}`);
}

function mostFrequent(causes: readonly Cause[]): readonly [Cause, number] {
  const groups = [...Map.groupBy(causes, ({ many }) => many).values()];
  const [most = []] = groups.sort((a, b) => b.length - a.length);
  return [most[0] ?? stateCause('missing'), most.length];
}

/** Returns one problem for each cause of a shortage, however many services it concerns. */
export function shortageProblems(shortages: readonly Shortage[]): readonly Found[] {
  return [...Map.groupBy(shortages, ({ cause }) => cause.many).values()].map(problemOf);
}

function problemOf(group: readonly Shortage[]): Found {
  const sum = (field: 'missing' | 'tasksWithCause' | 'running' | 'wanted'): number =>
    group.reduce((total, shortage) => total + shortage[field], 0);
  const names = group.map(({ service }) => service.spec.Name).sort();
  const isOne = group.length === 1;
  const tasksWithCause = sum('tasksWithCause');
  const textOf = (cause: Cause | undefined): string => {
    const serviceList = isOne ? '' : `${listed(names, namesMax)}. `;
    const predicate = tasksWithCause === 1 ? cause?.one : cause?.many;
    return `${serviceList}${counted(tasksWithCause, 'task')} ${predicate}.`;
  };
  const { cause } = group[0] ?? {};
  const down = group.flatMap(({ service, running }) => (running === 0 ? service.id : []));
  return {
    kind: 'service-short',
    name: isOne ? listed(names) : counted(group.length, 'service'),
    what: `${isOne ? 'has' : 'have'} ${sum('running')}/${sum('wanted')} replicas running`,
    since: Math.min(...group.map(({ since }) => since)),
    why: textOf(cause),
    ...(cause?.forAlerts && { alertText: textOf(cause.forAlerts) }),
    ...(down.length > 0 && { severity: 'critical' }),
    ...(!isOne && { next: 'docker service ls' }),
    subjects: [...group.map(({ service }) => `service/${service.id}`), ...down.map(downSubject)],
    causes: group.flatMap(({ explainingSubjects }) => explainingSubjects),
    ids: group.map(({ service }) => service.id),
    missing: sum('missing'),
  };
}
