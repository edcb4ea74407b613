/**
 * Reconstructs what the dashboard showed at an earlier time. It undoes the events since then on a copy of the state, and applies the
 * dashboard's own rules to the result. Events record less than the state, so what depends on anything else is omitted.
 */

import { type Objects, ofKinds } from '../../../domain/store/kinds/table.ts';
import { isJob } from '../../../domain/model/mode.ts';
import type { Node, Service } from '../../../domain/model/objects.ts';
import type { Problem, ProblemKind } from '../../../domain/monitoring/problems/problem.ts';
import { problems } from '../../../domain/monitoring/problems/problems.ts';
import { Store } from '../../../domain/store/store.ts';
import type { View } from '../../../domain/store/view.ts';
import { Picture } from '../picture.ts';
import type { PastState } from '../rows.ts';
import { problemRow } from '../problems.ts';
import { type Histories, type History, noHistory } from './history.ts';
import { nodeAt } from './node.ts';
import { reconfiguredAt, serviceAt } from './service.ts';
import { successions } from './slots.ts';
import { taskAt } from './task.ts';

/** The kinds of problem that can be reconstructed from events. */
const reconstructed: ReadonlySet<ProblemKind> = new Set([
  'manager-unreachable',
  'node-down',
  'service-short',
  'service-exited',
  'tasks-failing',
  'update-stopped',
  'volume-notice',
  'volume-unavailable',
]);

/**
 * Returns the dashboard's rows, cells and problems as they were at the time `at`.
 * @param now ms; the time of `present`
 * @param yieldCpu called between steps; it may yield to other work
 */
export async function stateAt(
  present: View,
  histories: Histories,
  { at, now }: { readonly at: number; readonly now: number },
  yieldCpu: () => Promise<void> | undefined,
): Promise<PastState> {
  const view = await viewAt(present, histories, at, yieldCpu);
  const picture = new Picture(view);
  await picture.update(view, yieldCpu);
  // Other kinds of problem are taken from the present, if they had already begun at that time. The problem of a flapping node
  // (`node-resting`) is left out. Its `since` is the start of the node's last outage, during which the node was shown as down instead.
  const ongoingProblems = problems({ view: present }, now).filter(
    ({ kind, since = Number.POSITIVE_INFINITY }) => since <= at && kind !== 'node-resting',
  );
  // Events do not tell to which run of a job a finished task belonged, so the problems of jobs are not reconstructed.
  const isOfJob = (problem: Problem): boolean =>
    problem.ids.some((id) => isJob(view.service(id) ?? { spec: { Mode: {} } }));
  const isReconstructed = (problem: Problem): boolean =>
    reconstructed.has(problem.kind) && !isOfJob(problem);
  await yieldCpu();
  const problemRows = [
    ...problems({ view }, at).filter(isReconstructed),
    ...ongoingProblems.filter((problem) => !isReconstructed(problem)),
  ]
    .filter(({ severity }) => severity !== 'notice')
    // reasons and advice depend on settings and errors that events do not have
    .map((problem) => problemRow({ ...problem, why: '', next: '' }, picture.numbers));
  return { ...picture.whole, at, troubles: problemRows };
}

/** Builds the state at that time. Nodes, services and tasks are reconstructed; other objects that existed are taken as they are now. */
async function viewAt(
  present: View,
  histories: Histories,
  at: number,
  yieldCpu: () => Promise<void> | undefined,
): Promise<View> {
  const nodeList = nodesAt(present, histories, at);
  const serviceList = servicesAt(present, histories, at);
  const nodes = new Map(nodeList.map((node) => [node.id, node]));
  const services = new Map(
    serviceList.map((service) => [
      service.id,
      { service, reconfiguredAt: reconfiguredAt(histories.service.get(service.id), at) },
    ]),
  );
  const successionByTask = successions(histories, (id) => services.get(id)?.service);
  await yieldCpu();
  const task = historiesOfKind('task', present, histories).flatMap(([id, history]) => {
    const presentTask = present.task(id);
    const serviceId = presentTask?.serviceId ?? history.after[0]?.service?.id ?? '';
    const owner = services.get(serviceId);
    if (owner === undefined) return [];
    const surroundings = { ...owner, ...successionByTask.get(id), nodes };
    return taskAt(presentTask, history, surroundings, at) ?? [];
  });
  await yieldCpu();
  const existingThen = ofKinds<Objects>((kind) =>
    [...present.list(kind)].filter(({ meta }) => meta.createdAt <= at),
  );
  // A `home` records the node that holds a local volume. It is left out if the volume has later events, because it may have moved.
  const home = existingThen.home.filter(({ id }) => !histories.volume.get(id)?.after.length);
  return Store.load(present.index, {
    ...existingThen,
    node: nodeList,
    service: serviceList,
    task,
    home,
  });
}

function nodesAt(present: View, histories: Histories, at: number): Node[] {
  const losses = lossesIn(histories);
  return historiesOfKind('node', present, histories).flatMap(
    ([id, history]) => nodeAt(present.node(id), history, losses.get(id) ?? [], at) ?? [],
  );
}

function servicesAt(present: View, histories: Histories, at: number): Service[] {
  return historiesOfKind('service', present, histories).flatMap(([id, history]) => {
    const service = serviceAt(present.service(id), history, present.tasksOfService(id), at);
    return service && isShown(service, present) ? service : [];
  });
}

/** Returns the ID and history of each object that exists now or has events, and so may have existed at the requested time. */
function historiesOfKind(
  kind: 'node' | 'service' | 'task',
  present: View,
  histories: Histories,
): readonly (readonly [id: string, history: History])[] {
  const presentIds = [...present.list(kind)].map(({ id }) => id);
  const ids = new Set([...presentIds, ...histories[kind].keys()]);
  return [...ids].map((id) => [id, histories[kind].get(id) ?? noHistory()]);
}

/** Reports whether a service appears in a past state. Dispatched jobs are hidden. So are removed jobs, as they may have been dispatched. */
const isShown = (service: Service, present: View): boolean =>
  !isJob(service) || (present.service(service.id) !== undefined && service.dispatch === undefined);

/** Returns the times at which tasks were lost, by node ID, oldest first. */
function lossesIn({ task }: Histories): ReadonlyMap<string, readonly number[]> {
  const losses = [...task.values()]
    .flatMap(({ before, after }) => [...before, ...after])
    .filter(({ action }) => action === 'lost')
    .toSorted((a, b) => a.at - b.at);
  const byNode = Map.groupBy(losses, ({ node = '' }) => node);
  return new Map([...byNode].map(([id, steps]) => [id, steps.map(({ at }) => at)]));
}
