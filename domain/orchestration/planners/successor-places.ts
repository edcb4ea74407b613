// Predicts whether the replacement ("successor") of a task on a node that is down would get another node. `hold.ts` leaves the task where
// it is if not. The prediction runs the scheduler's filters on a private copy of the nodes' load, and stores nothing.
import type { Node, Service, Task } from '../../model/objects.ts';
import { templateOf } from '../../model/template.ts';
import { isLeaving, preemptionTest } from '../scheduler/displace.ts';
import { type Filter, filtersOf } from '../scheduler/filter.ts';
import { loadedNodes, loadOf } from '../scheduler/load.ts';
import type { NodeSet } from '../scheduler/node-set.ts';
import { groupKey } from '../scheduler/waiting.ts';
import { isEmpty } from '../../spec/needs.ts';
import type { View } from '../../store/view.ts';
import { isGated } from './gates.ts';
import { placeholderTask } from './new-task.ts';
import { keepsOldVersions } from './update-state.ts';

/** The next task of a service, and the nodes as the scheduler would find them for it. */
interface Search {
  readonly successor: Task;
  readonly filters: readonly Filter[];
  readonly nodes: NodeSet;
}

/**
 * Finds out with the scheduler's filters whether the successors of lost tasks would get a node. It serves one plan, in which it gives
 * each place to one task only.
 */
export class SuccessorPlaces {
  readonly #view: View;
  readonly #now: number;
  /** The searches, by the service and version of the successor. */
  readonly #searches = new Map<string, Search>();
  /** The results of `claim`, by the ID of the lost task. */
  readonly #results = new Map<string, boolean>();

  constructor(view: View, now: number) {
    this.#view = view;
    this.#now = now;
  }

  /** Reports whether the task's successor fits on one of the candidates, if need be after a preemption, and claims that capacity. */
  claim(service: Service, task: Task, isCandidate: (node: Node) => boolean): boolean {
    return this.#results.getOrInsertComputed(task.id, () => {
      // During a canary phase, or a database's paused update, the successor keeps the spec of the task that it replaces.
      const keepsVersion = isGated(service) || keepsOldVersions(service);
      const placeholder = placeholderTask(service, 0, this.#now);
      const successor = keepsVersion ? { ...placeholder, ...templateOf(task) } : placeholder;
      const search = this.#searches.getOrInsertComputed(groupKey(successor), () =>
        this.#searchFor(successor),
      );
      return place(search, isCandidate);
    });
  }

  #searchFor(successor: Task): Search {
    const view = this.#view;
    const dependsOnLoad =
      !isEmpty(loadOf(successor).needs) || successor.spec.Placement?.MaxReplicas;
    const mayPreempt = preemptionTest(successor, view);
    // Rivals are the tasks whose capacity the successor cannot get. They matter only if it reserves something, or has a per-node limit.
    const rivals = dependsOnLoad
      ? [...view.list('task')].filter((one) => !isLeaving(one) && !mayPreempt(one))
      : [];
    const nodes = loadedNodes(view, rivals);
    // The plans of other lost tasks may have counted on the same capacity, so their successors are placed first.
    for (const rival of rivals.filter(isNewSuccessor)) {
      const mayRunOn = ({ id }: Node): boolean => rival.nodeId === '' || rival.nodeId === id;
      place({ successor: rival, filters: filtersFor(rival, view), nodes }, mayRunOn);
    }
    return { successor, filters: filtersFor(successor, view), nodes };
  }
}

/** Reports whether the task is a successor that the scheduler has neither assigned nor refused yet. */
const isNewSuccessor = ({ status, replaces }: Task): boolean =>
  replaces !== undefined && ['new', 'pending'].includes(status.state) && status.err === undefined;

/**
 * Returns the task's filters without those of its CSI volumes, which the lost task itself may block, and of its networks, which need
 * the addresses that it does not have yet.
 */
function filtersFor(task: Task, view: View): readonly Filter[] {
  try {
    const { ContainerSpec: container } = task.spec;
    const Mounts = (container.Mounts ?? []).filter(({ Type }) => Type !== 'cluster');
    const spec = { ...task.spec, Networks: [], ContainerSpec: { ...container, Mounts } };
    return filtersOf({ ...task, spec }, view);
  } catch {
    // the scheduler assigns no task that it cannot read
    return [{ accepts: () => false, explain: () => '' }];
  }
}

/** Adds the successor to the first candidate that accepts it. Returns false if none does. */
function place(
  { successor, filters, nodes }: Search,
  isCandidate: (node: Node) => boolean,
): boolean {
  for (const host of nodes.hosts()) {
    if (!isCandidate(host.node) || !filters.every((filter) => filter.accepts(host))) continue;
    nodes.add(host, loadOf(successor));
    return true;
  }
  return false;
}
