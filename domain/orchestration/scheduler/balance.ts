import { isGlobal, isJob } from '../../model/mode.ts';
import type { Service, Task } from '../../model/objects.ts';
import { placementOf } from '../../spec/labels/read.ts';
import type { View } from '../../store/view.ts';
import { isWanted } from '../../common/task-state.ts';
import { hasAffinity } from './affinity.ts';
import { filtersOf } from './filter.ts';
import { loadedNodes, loadOf } from './load.ts';
import type { Load, LoadedNode, NodeSet } from './node-set.ts';
import { labelsOf, isFlapping, pickHosts, type Ranking, rankingFor } from './rank.ts';
import { type Amounts, costOf, type RealUse, shareOf, unknownUse, usedOn } from './real-use.ts';

/** Moves a task to the node that it would get if it were new. */
export interface Move {
  readonly task: Task;
  /** The node's ID. */
  readonly to: string;
}

/** A task that is placed by measured usage moves only to a node whose utilization would be lower by this much. */
const gainMin = 0.2;

/**
 * Finds tasks that the scheduler would place elsewhere today. A task moves only to a node that the scheduler ranks higher, so a
 * balanced cluster has no moves.
 *
 * It works on its own copy of the nodes' loads. For each running task, it removes the task's load from its node, picks the best node as the
 * scheduler would, and adds the load to the better of the two nodes.
 */
export class Balance {
  readonly #view: View;
  readonly #now: number;
  readonly #nodes: NodeSet;
  readonly #realUse: RealUse;
  /** The change in each node's utilization that the planned moves cause. */
  readonly #utilizationChanges = new Map<string, number>();

  constructor(view: View, now: number, realUse: RealUse = unknownUse) {
    this.#view = view;
    this.#now = now;
    this.#nodes = loadedNodes(view);
    this.#realUse = {
      task: (id) => realUse.task(id),
      node: (id) => {
        const measured = realUse.node(id);
        return (
          measured && { ...measured, used: measured.used + (this.#utilizationChanges.get(id) ?? 0) }
        );
      },
    };
  }

  /**
   * Yields a move for each task of a service, or undefined for a task that stays. Each costs O(nodes), so the caller may pause in
   * between. Later results assume that the earlier moves are done.
   */
  *movesOf(service: Service): Generator<Move | undefined, void> {
    const placement = placementOf(service.spec.Labels);
    if (isGlobal(service) || isJob(service) || placement === 'pack') return;
    const tasks = [...this.#view.tasksOfService(service.id)].filter(
      ({ desired, status }) => isWanted(desired) && status.state === 'running',
    );
    const [first] = tasks;
    if (first === undefined) return;
    const { specVersion } = service;
    const { TaskTemplate: spec, EndpointSpec: endpoint, Labels: serviceLabels } = service.spec;
    // This stands for a replacement, which would get the service's present spec.
    const replacement = {
      ...first,
      spec,
      specVersion,
      serviceLabels,
      ...(endpoint && { endpoint }),
    };
    const filters = filtersOf(replacement, this.#view);
    const ranking = rankingFor(this.#view, replacement, filters, this.#now, this.#realUse);
    // The spread reads the nodes' current loads, so it also sees the moves that are planned below.
    const spread = new Spread(service, this.#nodes);
    for (const task of tasks) {
      const from = this.#nodes.host(task.nodeId);
      if (from === undefined || hasAffinity(this.#view, task)) continue;
      // With `natswarm.placement=use`, tasks are placed by the measured load of the nodes.
      const use = placement === 'use' ? this.#useOf(task) : undefined;
      if (placement === 'use' && use === undefined) continue;
      const load = loadOf(task);
      // The task is taken off its node, so that this node competes on equal terms.
      this.#changeLoad(from, load, use, -1);
      const best = pickHosts(this.#nodes, ranking, spec.Placement?.Preferences).next().value;
      const isBetter =
        best !== undefined &&
        !isFlapping(best) &&
        this.#compareMove(from, best, use, ranking, spread) < 0;
      this.#changeLoad(isBetter ? best : from, load, use, 1);
      yield isBetter ? { task, to: best.node.id } : undefined;
    }
  }

  /**
   * Compares two nodes for one task. A negative result favours the move to `to`. The first difference decides: the members of the same
   * replicated database on the node, the spread preferences, and then the load.
   * @param use the task's measured usage, if its service is placed by usage
   */
  #compareMove(
    from: LoadedNode,
    to: LoadedNode,
    use: Amounts | undefined,
    { membersOn = () => 0 }: Ranking,
    spread: Spread,
  ): number {
    const byPlacement = membersOn(to) - membersOn(from) || spread.overLabels(to, from);
    if (byPlacement !== 0) return byPlacement;
    if (use === undefined) return spread.overNodes(to, from);
    return this.#costWith(use, to, spread, gainMin) - this.#costWith(use, from, spread);
  }

  /** Returns the task's measured usage, or undefined if the task or its node has no measurement. Such a task is not moved. */
  #useOf({ id, nodeId }: Task): Amounts | undefined {
    return this.#realUse.node(nodeId) && this.#realUse.task(id);
  }

  /** Returns the cost (`costOf`) of running a task with this usage on the host. `margin` is added to the host's utilization. */
  #costWith(use: Amounts, host: LoadedNode, spread: Spread, margin = 0): number {
    const used = usedOn(host, this.#realUse) + shareOf(use, host.node);
    return costOf(spread.tasksOn(host), used + margin);
  }

  /** Adds a task to a host or removes it. Its real use, where known, replaces what the scheduler expects of a task. */
  #changeLoad(host: LoadedNode, load: Load, use: Amounts | undefined, sign: 1 | -1): void {
    const before = usedOn(host, this.#realUse);
    if (sign === 1) this.#nodes.add(host, load);
    else this.#nodes.remove(host, load);
    if (use === undefined) return;
    // `usedOn` has just changed by an estimate for the task. The correction replaces that estimate with the measured usage.
    const estimate = usedOn(host, this.#realUse) - before;
    const { id } = host.node;
    const correction = sign * shareOf(use, host.node) - estimate;
    this.#utilizationChanges.set(id, (this.#utilizationChanges.get(id) ?? 0) + correction);
  }
}

/** Compares nodes for one more task of a service as the scheduler does, without its tie-breaks. */
class Spread {
  readonly #id: string;
  readonly #nodes: NodeSet;
  readonly #labels: ReturnType<typeof labelsOf>;

  constructor({ id, spec }: Service, nodes: NodeSet) {
    this.#id = id;
    this.#nodes = nodes;
    this.#labels = labelsOf(spec.TaskTemplate.Placement?.Preferences);
  }

  /** Compares two nodes by the service's tasks in their groups of the spread labels, such as zones. A negative result favours `a`. */
  overLabels(a: LoadedNode, b: LoadedNode): number {
    for (let depth = 1; depth <= this.#labels.length; depth++) {
      const difference = this.#tasksLike(a, depth) - this.#tasksLike(b, depth);
      if (difference !== 0) return difference;
    }
    return 0;
  }

  /** Compares two nodes by their tasks of the service, and then by all their tasks. A negative result favours `a`. */
  overNodes(a: LoadedNode, b: LoadedNode): number {
    return this.tasksOn(a) - this.tasksOn(b) || a.active - b.active;
  }

  tasksOn(host: LoadedNode): number {
    return host.activeOf.get(this.#id) ?? 0;
  }

  /** Counts tasks on all nodes with the same values of the first labels. */
  #tasksLike(host: LoadedNode, depth: number): number {
    const labels = this.#labels.slice(0, depth);
    let sum = 0;
    for (const other of this.#nodes.hosts())
      if (labels.every((label) => label(other.node) === label(host.node)))
        sum += this.tasksOn(other);
    return sum;
  }
}
