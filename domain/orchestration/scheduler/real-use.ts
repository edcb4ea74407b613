import type { Node, Task } from '../../model/objects.ts';
import { holdsPlace } from './claims.ts';
import { loadOf } from './load.ts';
import type { Needs } from '../../spec/needs.ts';
import { LoadedNode } from './node-set.ts';

export type Amounts = Pick<Needs, 'nanoCpus' | 'memoryBytes'>;

// Estimates the nodes' utilization for services that are placed by measured usage (`natswarm.placement=use`). A utilization is a share of
// the node's processors or memory, whichever is larger. Reports lag behind, so tasks that a node has got since are added as an estimate.

/** The measured load of a node, smoothed over its recent reports. */
export type NodeUse = {
  /** The measured utilization. */
  readonly used: number;
  /** What `expectedOn` returned during the reports. The difference to its present value is the load that they do not show yet. */
  readonly expected: number;
};

/** What nodes report about their real load. */
export interface RealUse {
  /** Returns a node's measured load, or undefined if it has not reported lately. */
  node(id: string): NodeUse | undefined;
  /** Returns the measured usage of a task whose service is placed by real use, or undefined if there is no recent report. */
  task(id: string): Amounts | undefined;
}
export const unknownUse: RealUse = { node: () => undefined, task: () => undefined };

/** The utilization that is assumed for a node until its reports show its load. */
export const initialUtilization = 0.5;
/** What a new task is expected to use in addition to its reservation, as a share of its node. */
const taskShare = 0.05;

/** Returns these amounts as a share of the node's processors or of its memory, whichever is larger. */
export function shareOf({ nanoCpus, memoryBytes }: Amounts, { description }: Node): number {
  const all = description?.resources;
  const share = (part: number, whole = 0): number => (whole > 0 ? part / whole : 0);
  return Math.max(share(nanoCpus, all?.nanoCpus), share(memoryBytes, all?.memoryBytes));
}

/** Returns the utilization to expect on a host from the number of its tasks and their reservations. */
const expectedOn = ({ active, capacity, node }: LoadedNode): number =>
  active * taskShare + shareOf(capacity.taken(), node);

/** Returns the utilization to expect on a node with these tasks, for callers that have no scheduler. */
export function expectedOf(node: Node, tasks: Iterable<Task>): number {
  const host = new LoadedNode(node, 0);
  for (const task of tasks) {
    if (!holdsPlace(task)) continue;
    const { needs, active } = loadOf(task);
    host.capacity.take(needs);
    if (active) host.active += 1;
  }
  return expectedOn(host);
}

/** Returns a host's measured utilization, plus an estimate for the tasks that it got too recently for its reports. */
export function usedOn(host: LoadedNode, realUse: RealUse): number {
  const { used, expected } = realUse.node(host.node.id) ?? {
    used: initialUtilization,
    expected: 0,
  };
  return used + expectedOn(host) - expected;
}

/**
 * Ranks a host for one more task of a service; the lowest is the best. An idle host gets up to twice as many tasks as a busy one, and
 * none gets a second one before all have one: so a wrong report does not bring the whole service to one node.
 */
export const costOf = (tasks: number, used: number): number =>
  (tasks + 1) / (1 - Math.min(1, Math.max(0, used)) / 2);
