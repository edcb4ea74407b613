import { isDown, isLostWith } from '../../model/node-state.ts';
import type { Node, Service, Task } from '../../model/objects.ts';
import {
  type Constraint,
  nodeMatches,
  parseConstraints,
  prunedConstraint,
} from '../../spec/constraint.ts';
import { canEncrypt } from '../network/encryption.ts';
import { recordErrorOf } from '../../model/record-error.ts';
import { proxyServiceOf } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { heldTemplate } from './canaries.ts';
import { holdOf } from './hold.ts';
import { wantedAs } from './new-task.ts';
import { markStranded } from './restart.ts';
import type { ServicePlanBuilder } from './service-plan-builder.ts';
import { newestOf, type Slot, wantedOf } from '../replicas/slot.ts';

/**
 * Runs one task on every node that is up, not drained and meets the constraints (swarm-compat §4.2). Returns the slots
 * that may be repaired and updated. Slots of nodes that are paused, down or unreadable stay as they are.
 */
export function reconcileGlobal(builder: ServicePlanBuilder): readonly Slot[] {
  const { view, service } = builder;
  const constraints = parseConstraints(service.spec.TaskTemplate.Placement?.Constraints ?? []);
  const slots: Slot[] = [];
  const isUnneededForProxy = unneededProxyNodes(builder, constraints);
  for (const node of view.list('node')) {
    if (isDrained(node)) shutDownTasksOn(builder, node);
    else if (recordErrorOf(node) !== undefined) keepUnreadableNode(builder, node);
    else if (!nodeMatches(constraints, node) || isUnneededForProxy(node))
      shutDownTasksOn(builder, node);
    else if (isDown(node) || isPaused(node)) keepOneTask(builder, node);
    else {
      const slot = builder.slot(node.id);
      if (newestOf(slot) !== undefined) slots.push(slot);
      else if (builder.isFull) builder.wake(builder.now);
      else {
        builder.create(slot, { desired: wantedAs(service) }, heldTemplate(builder, slot));
        slots.push(slot);
      }
    }
  }
  // A global service's slots are keyed by node ID. This deletes the tasks of nodes that have been removed.
  for (const slot of builder.slots.values())
    if (view.node(String(slot.key)) === undefined)
      for (const task of slot.tasks) builder.delete(slot, task);
  return slots;
}

/** Returns a warning if no node matches a global service's constraints. That may be a typo, but users also disable services this way. */
export function unmatchedText(view: View, { spec }: Service): string | undefined {
  const given = spec.TaskTemplate.Placement?.Constraints ?? [];
  // A release adds `prunedConstraint`, which no node meets, on purpose to stop a service that it is about to remove.
  if (!spec.Mode.Global || given.length === 0 || given.includes(prunedConstraint)) return undefined;
  const constraints = parseConstraints(given);
  for (const node of view.list('node'))
    if (recordErrorOf(node) !== undefined || nodeMatches(constraints, node)) return undefined;
  return `No node matches ${given.join(' and ')}. Unless that is intended, correct the placement constraints.`;
}

/** Reports whether a global service belongs on any node whose availability is `active`, even one that is down. */
export function hasEligibleNode(view: View, { spec }: Service): boolean {
  if (!spec.Mode.Global) return false;
  const constraints = parseConstraints(spec.TaskTemplate.Placement?.Constraints ?? []);
  return [...view.list('node')]
    .filter((node) => recordErrorOf(node) === undefined && node.spec.Availability === 'active')
    .some((node) => nodeMatches(constraints, node));
}

const isDrained = ({ spec }: Node): boolean => spec.Availability === 'drain';
const isPaused = ({ spec }: Node): boolean => spec.Availability === 'pause';

/**
 * Returns a predicate for the nodes on which the HTTPS proxy should not run. A proxy on a node without WireGuard cannot reach the
 * sites on encrypted networks, so the routing mesh should send visitors to the other proxies. A node without WireGuard gets a new proxy
 * only if no node with WireGuard can get a proxy. Its existing proxy stays until a proxy runs on a node with WireGuard.
 */
function unneededProxyNodes(
  { view, service, slots }: ServicePlanBuilder,
  constraints: readonly Constraint[],
): (node: Node) => boolean {
  if (service.id !== proxyServiceOf(view)?.id) return () => false;
  const tasksOn = ({ id }: Node): readonly Task[] => {
    const slot = slots.get(id);
    return slot ? wantedOf(slot) : [];
  };
  const encryptingNodes = [...view.list('node')].filter(
    (node) =>
      canEncrypt(view, node) && !isDrained(node) && !isDown(node) && nodeMatches(constraints, node),
  );
  const isServed = encryptingNodes
    .flatMap(tasksOn)
    .some(({ status }) => status.state === 'running');
  const isComing = encryptingNodes.some((node) => !isPaused(node));
  return (node) =>
    !canEncrypt(view, node) && (isServed || (isComing && tasksOn(node).length === 0));
}

/** Keeps what runs on a node whose stored record is malformed, so that its constraints cannot be checked. */
function keepUnreadableNode(builder: ServicePlanBuilder, node: Node): void {
  builder.note({ kind: 'slot-unreadable', node: node.id });
  keepOneTask(builder, node);
}

/**
 * Handles the slot of a node that gets no new task. A task whose grace period on a down node has ended is stopped, unless something holds
 * it there (`hold.ts`). If a start-first update's new task already runs, the older tasks are stopped, so that only one task remains.
 */
function keepOneTask(builder: ServicePlanBuilder, node: Node): void {
  const slot = builder.slots.get(node.id);
  if (slot === undefined) return;
  for (const task of wantedOf(slot))
    if (isLostWith(node, task) && holdOf(builder.view, task, builder.now) === undefined)
      builder.shutdown(slot, task);
    else markStranded(builder, slot, task);
  const wanted = wantedOf(slot);
  if (wanted.at(-1)?.status.state !== 'running') return;
  for (const task of wanted.slice(0, -1)) builder.shutdown(slot, task);
}

function shutDownTasksOn(builder: ServicePlanBuilder, node: Node): void {
  const slot = builder.slots.get(node.id);
  if (slot === undefined) return;
  for (const task of slot.tasks) builder.shutdown(slot, task);
}
