import { nodeNameOf } from '../../model/node-names.ts';
import type { Task } from '../../model/objects.ts';
import { isLiveOnNode } from '../../model/task-phase.ts';
import { nodeMatches, parseConstraints } from '../../spec/constraint.ts';
import { explainNone } from '../../orchestration/scheduler/explain.ts';
import { filtersOf } from '../../orchestration/scheduler/filter.ts';
import { loadedNodes } from '../../orchestration/scheduler/load.ts';
import { type Needs, needsOf } from '../../spec/needs.ts';
import type { LoadedNode, NodeSet } from '../../orchestration/scheduler/node-set.ts';
import { awaitedBy } from '../../orchestration/scheduler/start-order.ts';
import type { View } from '../../store/view.ts';

type Amount = 'memoryBytes' | 'nanoCpus';
const units = {
  memoryBytes: { size: 2 ** 30, unit: 'GiB', of: ' of memory' },
  nanoCpus: { size: 1e9, unit: 'CPUs', of: '' },
} as const;
const textOf = (value: number, amount: Amount): string =>
  `${rounded(value / units[amount].size)} ${units[amount].unit}`;
const rounded = (value: number): string => String(Math.floor(Math.max(0, value) * 10) / 10);

const isOfJob = ({ run }: Task): boolean => run !== undefined;

/** Finds out what tasks without a node wait for, as a text that suggests what to add or change. */
export class PlaceSearch {
  readonly #view: View;
  #nodes: NodeSet | undefined;
  #withoutJobs: NodeSet | undefined;
  #hasJobs: boolean | undefined;

  constructor(view: View) {
    this.#view = view;
  }

  /** Returns the end of "3 tasks wait for …". The first call costs a pass over all tasks. */
  missingFor(task: Task): string {
    const awaited = awaitedBy(task, this.#view);
    if (awaited !== undefined) return awaited.replace('waiting for ', '');
    const hosts = [...(this.#nodes ??= loadedNodes(this.#view)).hosts()].filter(
      ({ isReady }) => isReady,
    );
    if (hosts.length === 0) return 'a node that is ready and active';
    const constraints = task.spec.Placement?.Constraints ?? [];
    const parsed = parseConstraints(constraints);
    if (!hosts.some(({ node }) => nodeMatches(parsed, node)))
      return `a node with ${constraints.join(' and ')}`;
    // Find the nodes that would accept the task if they had enough capacity, to name the resource that they lack.
    const filters = filtersOf(task, this.#view).filter(
      ({ dependsOnCapacity }) => dependsOnCapacity !== true,
    );
    const fitting = hosts.filter((host) => filters.every((filter) => filter.accepts(host)));
    return missingCapacity(needsOf(task), fitting) ?? `a node: ${task.status.err}`;
  }

  /** Reports whether any job has a task on a node. */
  get hasJobs(): boolean {
    this.#hasJobs ??= [...this.#view.list('task')].some(
      (task) => isOfJob(task) && isLiveOnNode(task),
    );
    return this.#hasJobs;
  }

  /** Explains why no node would accept the task even after the running jobs have ended; undefined if one would. */
  obstacleBesideJobs(task: Task): string | undefined {
    const view = this.#view;
    this.#withoutJobs ??= loadedNodes(
      view,
      [...view.list('task')].filter((one) => !isOfJob(one)),
    );
    const filters = filtersOf(task, view);
    const hosts = [...this.#withoutJobs.hosts()];
    const fits = hosts.some((host) => filters.every(({ accepts }) => accepts(host)));
    return fits ? undefined : explainNone(filters, hosts);
  }
}

/** Describes the resource (memory or CPU) of which no host has enough free, or returns undefined if that is not the cause. */
function missingCapacity(needs: Needs, hosts: readonly LoadedNode[]): string | undefined {
  for (const amount of ['memoryBytes', 'nanoCpus'] as const) {
    const [most] = hosts.toSorted((a, b) => b.capacity.free()[amount] - a.capacity.free()[amount]);
    const free = most?.capacity.free()[amount] ?? 0;
    if (most === undefined || needs[amount] === 0 || free >= needs[amount]) continue;
    const wanted = `${textOf(needs[amount], amount)}${units[amount].of}`;
    return `a node with ${wanted} free (largest available: ${textOf(free, amount)}, on ${nodeNameOf(most.node, 'hostname')})`;
  }
  return undefined;
}
