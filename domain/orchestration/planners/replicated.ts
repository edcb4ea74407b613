import { takesClients } from '../../model/node-state.ts';
import { newestOf, runs, type Slot, wantedOf } from '../replicas/slot.ts';
import { hasAffinity } from '../scheduler/affinity.ts';
import type { View } from '../../store/view.ts';
import { sidecarsOf } from '../volume-placement/claims.ts';
import { heldTemplate } from './canaries.ts';
import type { ServicePlanBuilder } from './service-plan-builder.ts';
import { hasRespondingWriter, writerWaitIn } from './sole-writer.ts';
import { standInsFor } from './stand-ins.ts';

/**
 * Adds or removes slots until there are as many as the spec requires (swarm-compat §4.2). Returns the slots that remain, new
 * ones included.
 */
export function reconcileReplicas(builder: ServicePlanBuilder): readonly Slot[] {
  const replicas = builder.service.spec.Mode.Replicated?.Replicas ?? 1;
  const slots = [...builder.slots.values()].filter((slot) => newestOf(slot) !== undefined);
  if (slots.length <= replicas) return [...slots, ...addSlots(builder, replicas - slots.length)];
  // slots with their own data or sidecars keep their numbers, so that scaling up finds them again
  const keepsLowestSlots = slots.some(
    ({ tasks: [task] }) =>
      task &&
      (hasAffinity(builder.view, task) || sidecarsOf(builder.view, task.serviceName).length > 0),
  );
  const leaving = keepsLowestSlots
    ? highestSlots(builder, slots, replicas)
    : surplusSlots(builder.view, slots, replicas);
  for (const slot of leaving) for (const task of slot.tasks) builder.remove(slot, task);
  const gone = new Set(leaving);
  return slots.filter((slot) => !gone.has(slot));
}

/** Chooses the slots above the lowest `count` for removal, except those that stand in for an unhealthy lower slot (`stand-ins.ts`). */
function highestSlots(
  builder: ServicePlanBuilder,
  slots: readonly Slot[],
  count: number,
): readonly Slot[] {
  const sorted = slots.toSorted((a, b) => Number(a.key) - Number(b.key));
  const higher = sorted.slice(count);
  const standIns = standInsFor(builder, sorted.slice(0, count), higher);
  return higher.filter((slot) => !standIns.includes(slot));
}

/** Creates slots with the lowest free numbers. */
function addSlots(builder: ServicePlanBuilder, count: number): readonly Slot[] {
  const made: Slot[] = [];
  for (let key = 1; made.length < count; key++) {
    const known = builder.slots.get(key);
    if (known !== undefined && newestOf(known) !== undefined) continue;
    if (builder.isFull) {
      builder.wake(builder.now);
      break;
    }
    const slot = builder.slot(key);
    // The task is only prepared (`ready`) while an old task of the slot may still write to shared storage.
    const desired = writerWaitIn(builder.view, slot) ? 'ready' : 'running';
    builder.create(slot, { desired }, heldTemplate(builder, slot));
    made.push(slot);
  }
  return made;
}

/**
 * Chooses the slots to remove so that `count` slots remain, in this order:
 * - slots without a working node, or with several tasks that should run;
 * - slots on the nodes with the most tasks of the service, so that the remaining tasks stay spread;
 * - last, a sole writer of shared storage that still responds to probes although its node is down (`sole-writer.ts`), because nothing
 *   can stop that task.
 */
function surplusSlots(view: View, slots: readonly Slot[], count: number): readonly Slot[] {
  const perNode = new Map<string, number>();
  // A slot's `place` is its position among the service's tasks on its node. The slots with the highest places are removed.
  const ranked = slots.toSorted(runningThenLower(view)).map((slot) => {
    const wanted = wantedOf(slot);
    const task = wanted.length === 0 ? newestOf(slot) : wanted[0];
    if (hasRespondingWriter(view, slot)) return { slot, place: 0 };
    if (task === undefined || !takesClients(view.node(task.nodeId)) || wanted.length > 1)
      return { slot, place: Number.POSITIVE_INFINITY };
    const place = (perNode.get(task.nodeId) ?? 0) + 1;
    perNode.set(task.nodeId, place);
    return { slot, place };
  });
  // Not by difference: infinity minus infinity is NaN.
  ranked.sort((a, b) => (a.place === b.place ? 0 : a.place < b.place ? -1 : 1));
  return ranked.slice(count).map(({ slot }) => slot);
}

const runningThenLower =
  (view: View) =>
  (a: Slot, b: Slot): number =>
    Number(runs(view, b)) - Number(runs(view, a)) || Number(a.key) - Number(b.key);
