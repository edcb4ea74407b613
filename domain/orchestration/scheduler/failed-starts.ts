import { limits } from '../../common/limits.ts';
import { setNewest } from '../../common/maps.ts';
import type { Task } from '../../model/objects.ts';
import { hasStarted, isStartFailure } from '../../model/task-phase.ts';
import { textDigest } from '../network/table-digest.ts';
import { dispatchLabels, parametersIn } from '../../spec/job-template.ts';
import { jobTemplateNamed } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { type Filter, onNode } from './filter.ts';
import type { LoadedNode, NodeSet } from './node-set.ts';

/** How long a template's jobs avoid a node, ms. The first failure may be a glitch. From the third, each failure doubles the time. */
const avoidedMs = { first: 10_000, second: 300_000, max: 3_600_000 } as const;

/** The time in which a node is avoided, ms. */
interface Period {
  readonly since: number;
  readonly endsAt: number;
}

/** The failed starts of one spec of a template. */
interface Failures {
  /** By node ID. An expired period stays until a job starts on the node, because the next period's length is derived from it. */
  readonly periods: Map<string, Period>;
  /** The nodes that have failed since a job last started on any node, the most recent one last. */
  readonly failing: Set<string>;
}

/** The nodes that get a task only if no other node accepts it. */
export interface Avoidance {
  readonly nodeIds: ReadonlySet<string>;
  /** Present if the task must wait for another node instead. `until` is when the next period ends, ms. */
  readonly exclusion?: { readonly filter: Filter; readonly until: number };
}

const templateOf = ({ serviceLabels }: Task): string | undefined =>
  serviceLabels[dispatchLabels.template];

/** Returns when the task started, or failed to start, ms. */
export const attemptedAt = ({ runningAt, meta }: Task): number => runningAt ?? meta.updatedAt;

/**
 * Remembers the nodes on which the jobs of a job template could not start, so that the template's next jobs avoid these nodes. The
 * scheduler's usual failure count is per service, and each job is a new service. So a broken node would always look best, being the
 * emptiest. Only failed starts count: a job's own exit code reveals nothing about its node.
 *
 * `observe` records starts and failures, and `avoidanceFor` applies them. Two facts are kept for each template:
 * - A node's "period" is the time for which it is avoided. It gets longer with each failure, and ends early if a job starts there.
 * - The "failing" nodes have failed since the last successful start anywhere. They reveal a cause that is not one node's fault.
 */
export class FailedStarts {
  readonly #view: View;
  readonly #nodes: NodeSet;
  /** The failures of each template and spec, by `#keyOf`. */
  readonly #failures = new Map<string, Failures>();

  constructor(view: View, nodes: NodeSet) {
    this.#view = view;
    this.#nodes = nodes;
  }

  /** Records a task's start or failed start. Returns whether that has ended an avoidance. */
  observe(before: Task | undefined, task: Task): boolean {
    if (templateOf(task) === undefined) return false;
    if (hasStarted(task)) {
      if (before && hasStarted(before)) return false;
      return this.#recordStart(task);
    }
    if (isStartFailure(task.status) && !(before && isStartFailure(before.status)))
      this.#recordFailure(task);
    return false;
  }

  /**
   * Returns the nodes that a task with these filters avoids now, or undefined if it avoids no node.
   * - If starts have failed on every node that accepts the task, these nodes take turns, the node with the oldest failure first.
   * - Otherwise, a node is avoided during its period, and afterwards while another job tries the node.
   * - If several nodes have failed and no other node has a job of the template, all of the failed nodes are avoided.
   * - If a node that is not avoided has a job of the template, the avoided nodes are excluded outright, and the task waits for capacity.
   */
  avoidanceFor(task: Task, filters: readonly Filter[], now: number): Avoidance | undefined {
    const failures = this.#failuresOf(task);
    if (failures === undefined) return undefined;
    const { periods, failing } = failures;
    const accepts = (host: LoadedNode): boolean => filters.every((one) => one.accepts(host));
    const hasJob = (host: LoadedNode): boolean => this.#jobsOn(host, task).length > 0;
    // Starts have failed, and no job of the template is on any other node.
    const isStalled = failing.size > 0 && !this.#hostsExcept(failing).some(hasJob);
    const failsEverywhere = isStalled && !this.#hostsExcept(failing).some(accepts);
    if (failsEverywhere) return this.#avoidanceInTurns(task, failing, accepts);

    // After failures on several nodes, the next job goes to a node that has not failed, to find out whether all nodes fail.
    const nodeIds = new Set(isStalled && failing.size > 1 ? failing : []);
    let until = Number.POSITIVE_INFINITY;
    for (const [id, { endsAt }] of periods) {
      if (now < endsAt) until = Math.min(until, endsAt);
      if (now < endsAt || this.#awaitsTrial(task, id, endsAt)) nodeIds.add(id);
    }
    if (nodeIds.size === 0) return undefined;
    if (!this.#hostsExcept(nodeIds).some(hasJob)) return { nodeIds };
    // Another node has a job whose capacity will become free, so the task waits for it. Otherwise, a broken node would fail the whole
    // queue while the others are full.
    const filter = onNode(({ id }) => !nodeIds.has(id), 'jobs recently failed to start on');
    return { nodeIds, exclusion: { filter, until } };
  }

  /**
   * Avoids all failing nodes except the one with the oldest failure. If starts fail on all nodes, no single node is at fault, so the nodes
   * take turns until one has recovered. Nothing is avoided if the node whose turn it is has a job of the template already.
   */
  #avoidanceInTurns(
    task: Task,
    failing: ReadonlySet<string>,
    accepts: (host: LoadedNode) => boolean,
  ): Avoidance | undefined {
    const hostInTurn = [...failing].flatMap((id) => this.#nodes.host(id) ?? []).find(accepts);
    if (hostInTurn === undefined || this.#jobsOn(hostInTurn, task).length > 0) return undefined;
    return { nodeIds: new Set([...failing].filter((id) => id !== hostInTurn.node.id)) };
  }

  #hostsExcept(nodeIds: ReadonlySet<string>): readonly LoadedNode[] {
    return [...this.#nodes.hosts()].filter(({ node }) => !nodeIds.has(node.id));
  }

  /**
   * Reports whether a job must wait for another job's trial on a node whose avoidance has just ended. Waiting jobs try that node one at
   * a time. If the node is still broken, it would otherwise fail as many jobs at once as fit on it.
   */
  #awaitsTrial(task: Task, nodeId: string, endsAt: number): boolean {
    const dispatchedAt = this.#view.service(task.serviceId)?.meta.createdAt ?? endsAt;
    const isStarting = (id: string): boolean =>
      ![...this.#view.tasksOfService(id)].some(({ status }) => status.state === 'running');
    return dispatchedAt < endsAt && this.#jobsOn(this.#nodes.host(nodeId), task).some(isStarting);
  }

  /** Returns the IDs of the jobs that the task's template has on an available node, including those of the present pass. */
  #jobsOn(host: LoadedNode | undefined, task: Task): readonly string[] {
    const isSibling = (id: string): boolean =>
      this.#view.service(id)?.dispatch?.template === templateOf(task);
    return host?.isReady ? [...host.activeOf.keys()].filter(isSibling) : [];
  }

  #recordFailure(task: Task): void {
    const { nodeId } = task;
    const at = attemptedAt(task);
    const failures = this.#failuresOf(task) ?? { periods: new Map(), failing: new Set() };
    const { periods, failing }: Failures = failures;
    setNewest(this.#failures, this.#keyOf(task), failures, limits.nodeFailingServicesRetained);
    const previous = periods.get(nodeId);
    const period = { since: at, endsAt: at + durationAfter(previous) };
    // A failure during the node's period starts no new one, so that jobs that fail together count as one failure.
    const isOutsidePeriod = at >= (previous?.endsAt ?? at);
    if (isOutsidePeriod) setNewest(periods, nodeId, period, limits.meshNodesMax);
    // Deleting and adding the node moves it to the end of the set.
    failing.delete(nodeId);
    if (failing.size < limits.meshNodesMax) failing.add(nodeId);
  }

  /** Records a successful start, and returns whether the start has ended a node's avoidance. */
  #recordStart(task: Task): boolean {
    const failures = this.#failuresOf(task);
    if (failures === undefined) return false;
    const { periods, failing } = failures;
    const periodCountBefore = periods.size;
    const period = periods.get(task.nodeId);
    if (period && provesRecovery(task, period)) periods.delete(task.nodeId);
    // This node had failed together with other nodes. They shared a cause, such as their registry, so all of them count as recovered.
    if (failing.size > 1 && failing.has(task.nodeId)) for (const id of failing) periods.delete(id);
    failing.clear();
    if (periods.size === 0) this.#failures.delete(this.#keyOf(task));
    return periods.size < periodCountBefore;
  }

  #failuresOf(task: Task): Failures | undefined {
    if (this.#failures.size === 0 || templateOf(task) === undefined) return undefined;
    return this.#failures.get(this.#keyOf(task));
  }

  /** Identifies a job's template and spec, without the values of its parameters. A changed spec gets a new chance on every node. */
  #keyOf(task: Task): string {
    const name = templateOf(task) ?? '';
    const { Env = [], ...container } = task.spec.ContainerSpec;
    const template = jobTemplateNamed(this.#view, name);
    // Without the template, any variable may be a parameter.
    const isFixed = (entry: string): boolean =>
      template !== undefined &&
      !parametersIn(template.spec.Labels).includes(entry.split('=', 1)[0] ?? '');
    const ContainerSpec = { ...container, Env: Env.filter(isFixed) };
    return `${name} ${textDigest(JSON.stringify({ ...task.spec, ContainerSpec }))}`;
  }
}

/** Reports whether a started job shows that its node has recovered. A job that was placed together with a failed one does not. */
const provesRecovery = (task: Task, period: Period): boolean =>
  task.meta.createdAt > period.since || attemptedAt(task) >= period.endsAt;

/** Returns how long a node is avoided after a failure, given its previous period, ms. */
function durationAfter(last: Period | undefined): number {
  if (last === undefined) return avoidedMs.first;
  return Math.min(Math.max(2 * (last.endsAt - last.since), avoidedMs.second), avoidedMs.max);
}
