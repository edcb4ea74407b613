import { isUnreachable, takesClients } from '../../model/node-state.ts';
import type { Node, Service, Task } from '../../model/objects.ts';
import { isLiveOnNode } from '../../model/task-phase.ts';
import { isMemberSpec } from '../../spec/labels/quorum.ts';
import type { Applied } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';
import { isWanted } from '../../common/task-state.ts';
import { nodesTableId, rowKey, type TableRow } from '../../model/network-rows.ts';
import { switchesEncryption } from './encryption.ts';
import { ingressOf, isServingHere, mayServe, tablesOfNode, tableOf } from './table.ts';

/** Marks one row of a network's table as possibly changed. */
type Touch = (networkId: string, kind: TableRow['kind'], id: string) => void;

/**
 * Returns the keys of the network table rows (see `table.ts`) that committed changes may have affected, by network. It costs O(changes),
 * and O(nodes) if a task has started or stopped serving.
 */
export function touchedRows(
  view: View,
  applied: readonly Applied[],
): ReadonlyMap<string, ReadonlySet<string>> {
  const touched = new Map<string, Set<string>>();
  const touch: Touch = (networkId, kind, id) =>
    touched.getOrInsertComputed(networkId, () => new Set()).add(rowKey({ kind, id }));
  for (const change of applied) touchForChange(change, view, touch);
  const serviceIds = new Set(applied.flatMap((change) => servicesWithServingChange(view, change)));
  if (serviceIds.size > 0) touchLastResorts(serviceIds, view, touch);
  return touched;
}

/**
 * Marks the rows of these services' tasks on nodes that take no clients. Such a task gets clients only as a last resort, while no other
 * replica serves. So its row may change with the state of any other replica.
 */
function touchLastResorts(serviceIds: ReadonlySet<string>, view: View, touch: Touch): void {
  for (const node of view.list('node')) {
    if (takesClients(node)) continue;
    for (const task of view.tasksOfNode(node.id))
      if (serviceIds.has(task.serviceId) && isServingHere(task)) touchTaskRows(task, touch);
  }
}

/** Marks the task's row on each of its networks. */
function touchTaskRows(task: Task, touch: Touch): void {
  for (const { networkId } of task.addresses ?? []) touch(networkId, 'task', task.id);
}

/** Returns the services that gain or lose a serving task by this change. */
function servicesWithServingChange(
  view: View,
  { kind, id, before, after }: Applied,
): readonly string[] {
  if (kind === 'task' && isServingHere(before) !== isServingHere(after))
    return [(after ?? before)?.serviceId ?? ''];
  if (kind !== 'node' || takesClients(before) === takesClients(after)) return [];
  return Array.from(view.tasksOfNode(id), ({ serviceId }) => serviceId);
}

function touchForChange(change: Applied, view: View, touch: Touch): void {
  const { kind, id, before, after } = change;
  switch (kind) {
    case 'actor':
    case 'client':
    case 'config':
    case 'request':
    case 'secret':
    case 'domain':
    case 'proxy':
    case 'access':
    case 'alerting':
    case 'evidence':
    case 'cleanup':
    case 'hostPaths':
    case 'release':
    case 'recovery':
    case 'registry':
    case 'home':
    case 'lease':
    case 'volume':
      return;
    case 'cluster':
      return switchesEncryption(change) ? touchAll(view, touch) : undefined;
    case 'network':
      // Whether the separate table of all nodes exists depends on the ingress network.
      if ((after ?? before)?.spec.Ingress) touchNodesTable(view, touch);
      return touch(id, 'network', id);
    case 'service':
      return touchService(before, after, view, touch);
    case 'task':
      return touchTask(before, after, touch);
    case 'node':
      return touchNode(before, after, view, touch);
  }
}

function touchNodesTable(view: View, touch: Touch): void {
  for (const { id } of view.list('node')) touch(nodesTableId, 'node', id);
}

function touchAll(view: View, touch: Touch): void {
  touchNodesTable(view, touch);
  for (const network of view.list('network'))
    for (const { kind, id } of tableOf(view, network.id)) touch(network.id, kind, id);
}

function touchService(
  before: Service | undefined,
  after: Service | undefined,
  view: View,
  touch: Touch,
): void {
  if (before?.spec === after?.spec && before?.endpoint === after?.endpoint) return;
  const ingress = ingressOf(view);
  for (const service of [before, after]) {
    if (service === undefined) continue;
    for (const { Target } of service.spec.TaskTemplate.Networks ?? [])
      touch(Target, 'service', service.id);
    if (ingress !== undefined) touch(ingress.id, 'service', service.id);
  }
  // Only the task rows of a replicated database have `isStarting`. So the rows change when the service joins or leaves such a database.
  if (isMemberSpec(before?.spec) === isMemberSpec(after?.spec)) return;
  for (const task of view.tasksOfService((after ?? before)?.id ?? '')) touchTaskRows(task, touch);
}

/** Marks the rows that a task's change affects. A task's addresses and node do not change once assigned. */
function touchTask(before: Task | undefined, after: Task | undefined, touch: Touch): void {
  const isArrivingOrLeaving = isLiveOnNode(before) !== isLiveOnNode(after);
  const hasRowChanged =
    isLiveOnNode(before) &&
    isLiveOnNode(after) &&
    (mayServe(before) !== mayServe(after) ||
      isWanted(before.desired) !== isWanted(after.desired) ||
      before.status.container?.id !== after.status.container?.id);
  const task = after ?? before;
  if (task === undefined || !(isArrivingOrLeaving || hasRowChanged)) return;
  for (const { networkId } of task.addresses ?? []) {
    touch(networkId, 'task', task.id);
    if (isArrivingOrLeaving) touch(networkId, 'node', task.nodeId);
  }
}

function touchNode(
  before: Node | undefined,
  after: Node | undefined,
  view: View,
  touch: Touch,
): void {
  const id = after?.id ?? before?.id ?? '';
  if (hasNodeRowChanged(before, after))
    for (const networkId of tablesOfNode(view, id)) touch(networkId, 'node', id);
  const affectsTasks =
    takesClients(before) !== takesClients(after) ||
    // Any change of an unreachable node may end the grace period of a task.
    [before, after].some(isUnreachable) ||
    // A task's hostname can be a template that uses the node's description.
    before?.description !== after?.description;
  if (!affectsTasks) return;
  for (const task of view.tasksOfNode(id)) if (isLiveOnNode(task)) touchTaskRows(task, touch);
}

/** Reports whether a field of the node's row has changed. */
const hasNodeRowChanged = (before: Node | undefined, after: Node | undefined): boolean =>
  before === undefined ||
  after === undefined ||
  before.mesh !== after.mesh ||
  before.status.addr !== after.status.addr ||
  before.description?.dataAddr !== after.description?.dataAddr ||
  before.description?.wireguardKey !== after.description?.wireguardKey;
