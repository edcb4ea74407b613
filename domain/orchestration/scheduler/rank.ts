import { compareText } from '../../common/ids.ts';
import type { Node, Task } from '../../model/objects.ts';
import type { Placement } from '../../model/spec.ts';
import { quorumOfTask, servicesOfQuorum } from '../replicas/quorum.ts';
import { placementOf } from '../../spec/labels/read.ts';
import { labelReader } from '../../spec/constraint.ts';
import { stackOf } from '../../spec/labels/stack.ts';
import type { View } from '../../store/view.ts';
import type { Filter } from './filter.ts';
import { Heap } from '../../common/heap.ts';
import type { LoadedNode, NodeSet } from './node-set.ts';
import { costOf, type RealUse, usedOn } from './real-use.ts';
import { groupKey } from './waiting.ts';

// Chooses the best nodes ("hosts") for tasks. Each layer narrows the hosts, and calls the next layer:
// - `pickSparing` first tries the hosts where the task takes no resources that are reserved for another replica.
// - `pickHosts` prefers the hosts with the fewest members of the task's replicated database.
// - `pickSteadyFirst` leaves flapping and avoided hosts for last.
// - `pickAmong` applies the strategy. Packing uses `pickFullest`. Otherwise, `branch` groups the hosts by the spread labels, and
//   `pickByFewestTasks` or `pickLeastUsed` chooses within a group.
//
// Every layer is a generator that yields one host for each task. The caller places the task before it takes the next host, so the
// generator always sees the current loads.

/** A node with this many recent failures is ranked last (swarm-compat §4.5). */
const failuresMax = 5;

/** Ranks nodes for the tasks of one version of one service. */
export interface Ranking {
  readonly serviceId: string;
  /** The key of service and spec version, as in `LoadedNode.fail`. */
  readonly failureKey: string;
  readonly now: number;
  /** The fullest node that accepts comes first, rather than the emptiest. */
  readonly packs: boolean;
  /** Returns a host's measured utilization. Set only for services that are placed by usage (`natswarm.placement=use`). */
  readonly usedOn?: (host: LoadedNode) => number;
  readonly accepts: (host: LoadedNode) => boolean;
  /** IDs of the nodes that have fetched the image in advance. */
  readonly prepared?: ReadonlySet<string> | undefined;
  /** IDs of the nodes on which other jobs of the task's template could not start. */
  readonly avoided?: ReadonlySet<string> | undefined;
  /** For a member of a replicated database: how many members of its cluster a host has. */
  readonly membersOn?: (host: LoadedNode) => number;
}

/** Returns the ranking of nodes for a task and all others with the same spec. */
export function rankingFor(
  view: View,
  task: Task,
  filters: readonly Filter[],
  now: number,
  realUse: RealUse,
): Ranking {
  const placement = placementOf(task.serviceLabels);
  const peers = servicesOfQuorum(view, quorumOfTask(view, task));
  const membersOn = ({ activeOf }: LoadedNode): number =>
    peers.reduce((sum, { id }) => sum + (activeOf.get(id) ?? 0), 0);
  return {
    serviceId: task.serviceId,
    failureKey: groupKey(task),
    now,
    packs: placement === 'pack',
    ...(placement === 'use' && { usedOn: (host) => usedOn(host, realUse) }),
    ...(peers.length > 0 && { membersOn }),
    accepts: (host) => filters.every((filter) => filter.accepts(host)),
  };
}

/** Returns the nodes on which a release has fetched the image of this update. They were chosen without knowing the real load. */
export function preparedNodes(view: View, task: Task): Ranking['prepared'] {
  const stack = stackOf(task.serviceLabels);
  if (!task.byUpdate || !stack || placementOf(task.serviceLabels) === 'use') return undefined;
  // `likelyNodes` are the nodes that prefetch a release's images. While `fetch` is set, they may not have them yet.
  const found = [...view.where('release', 'stack', stack)]
    .flatMap(({ fetch, likelyNodes = [] }) => (fetch ? [] : likelyNodes))
    .find(({ serviceId }) => serviceId === task.serviceId);
  return found && new Set(found.nodeIds);
}

/**
 * Yields the best host for each further task, until no host accepts one. The caller must place a task on each host before it
 * takes the next.
 */
export type Picker = Generator<LoadedNode, void>;

/** Reports whether the node has disconnected repeatedly, and is still in its cooldown. */
export const isFlapping = ({ node }: LoadedNode): boolean => node.restUntil !== undefined;

/**
 * Picks hosts, first the hosts that `sparingFilters` accept. These filters refuse the nodes on which the task would take resources that are
 * reserved for a pinned replica. So the task takes reserved resources only if no other node has capacity.
 */
export function* pickSparing(
  set: NodeSet,
  ranking: Ranking,
  preferences: Placement['Preferences'],
  sparingFilters: readonly Filter[],
): Picker {
  const accepts = (host: LoadedNode): boolean =>
    ranking.accepts(host) && sparingFilters.every((filter) => filter.accepts(host));
  if (sparingFilters.length > 0) yield* pickHosts(set, { ...ranking, accepts }, preferences);
  yield* pickHosts(set, ranking, preferences);
}

/**
 * Picks the best host for each further task. For a member of a replicated database, having few other members on the node outranks
 * every other preference, because its data stays where it first runs.
 */
export function* pickHosts(
  set: NodeSet,
  ranking: Ranking,
  preferences: Placement['Preferences'],
): Picker {
  const { membersOn, failureKey, now } = ranking;
  if (membersOn === undefined) return yield* pickSteadyFirst(set, ranking, preferences);
  // If a member keeps failing on the only node without members, sharing a node with another member is the better choice.
  const crowdOn = (host: LoadedNode): number =>
    host.recentFailures(failureKey, now) < failuresMax ? membersOn(host) : Number.MAX_VALUE;
  // Each round uses the hosts with the fewest members. A host that gets a task has one more member, and so leaves the round.
  for (;;) {
    const least = Math.min(...[...set.hosts()].filter(ranking.accepts).map(crowdOn));
    if (!Number.isFinite(least)) return;
    const accepts = (host: LoadedNode): boolean => crowdOn(host) === least && ranking.accepts(host);
    yield* pickSteadyFirst(set, { ...ranking, accepts }, preferences);
  }
}

/** Picks hosts so that flapping and avoided nodes get only the tasks that no other node accepts. */
function* pickSteadyFirst(
  set: NodeSet,
  ranking: Ranking,
  preferences: Placement['Preferences'],
): Picker {
  const isLastResort = (host: LoadedNode): boolean =>
    isFlapping(host) || ranking.avoided?.has(host.node.id) === true;
  for (const wantsLastResort of [false, true]) {
    const accepts = (host: LoadedNode): boolean =>
      isLastResort(host) === wantsLastResort && ranking.accepts(host);
    yield* pickAmong(set, { ...ranking, accepts }, preferences);
  }
}

function pickAmong(set: NodeSet, ranking: Ranking, preferences: Placement['Preferences']): Picker {
  if (ranking.packs) return pickFullest(set.byLoad(), ranking);
  const labels = labelsOf(preferences);
  if (labels.length === 0) return pickWithinGroup(set.byLoad(), ranking);
  return branch([...set.byLoad()], labels, ranking).picker;
}

type Label = (node: Node) => string;

/** Returns readers for the labels over whose values tasks are spread. Unknown descriptors are ignored. */
export const labelsOf = (preferences: Placement['Preferences']): readonly Label[] =>
  (preferences ?? []).flatMap(({ Spread }) => labelReader(Spread?.SpreadDescriptor ?? '') ?? []);

/** A host with its sort keys: its penalty (`penaltyOf`), and its number of the service's tasks. */
interface Candidate {
  readonly host: LoadedNode;
  readonly penalty: number;
  tasks: number;
}

const pickWithinGroup = (
  hosts: Iterable<LoadedNode>,
  ranking: Ranking,
): Generator<LoadedNode, void> =>
  ranking.usedOn === undefined
    ? pickByFewestTasks(hosts, ranking)
    : pickLeastUsed(hosts, ranking, ranking.usedOn);

/**
 * Ranks hosts by recent failures, then by tasks of the service, then by all tasks. `hosts` are ordered by load, so hosts without
 * a task of the service are used in their order, and a service with one task examines few of a thousand nodes.
 */
function* pickByFewestTasks(
  hosts: Iterable<LoadedNode>,
  ranking: Ranking,
): Generator<LoadedNode, void> {
  const candidatesByHost = new Map<LoadedNode, Candidate>();
  for (const host of hosts) {
    // `hosts` yields a host a second time after it has got a task. Such a host is a candidate already.
    if (candidatesByHost.has(host) || !ranking.accepts(host)) continue;
    const candidate = {
      host,
      penalty: penaltyOf(host, ranking),
      tasks: serviceTasksOn(host, ranking),
    };
    candidatesByHost.set(host, candidate);
    if (candidate.penalty > 0 || candidate.tasks > 0) continue;
    candidate.tasks += 1;
    yield host;
  }
  // Every accepted host now has a task of the service or a penalty, so the remaining tasks need the full comparison.
  const heap = new Heap([...candidatesByHost.values()], compareCandidates);
  for (let best = heap.top; best !== undefined; best = heap.top)
    if (ranking.accepts(best.host)) {
      best.tasks += 1;
      yield best.host;
      heap.siftTop();
    } else heap.drop();
}

/** Ranks hosts by recent failures, then by the cost of one more task. */
function* pickLeastUsed(
  hosts: Iterable<LoadedNode>,
  ranking: Ranking,
  usedOn: (host: LoadedNode) => number,
): Generator<LoadedNode, void> {
  const costOn = (host: LoadedNode): number => costOf(serviceTasksOn(host, ranking), usedOn(host));
  const candidates = [...hosts].filter(ranking.accepts).map((host) => ({
    host,
    penalty: penaltyOf(host, ranking),
    tasks: serviceTasksOn(host, ranking),
    cost: costOn(host),
  }));
  const heap = new Heap(
    candidates,
    (a, b) => a.penalty - b.penalty || a.cost - b.cost || compareCandidates(a, b),
  );
  for (let best = heap.top; best !== undefined; best = heap.top)
    if (ranking.accepts(best.host)) {
      yield best.host;
      best.tasks += 1;
      best.cost = costOn(best.host);
      heap.siftTop();
    } else heap.drop();
}

/** Ranks hosts by recent failures, then by their number of tasks, the fullest first. Filters check the capacity. */
function* pickFullest(hosts: Iterable<LoadedNode>, ranking: Ranking): Generator<LoadedNode, void> {
  const compare = (a: LoadedNode, b: LoadedNode): number =>
    penaltyOf(a, ranking) - penaltyOf(b, ranking) || b.active - a.active || a.order - b.order;
  const heap = new Heap([...hosts], compare);
  // a host that gets a task remains the fullest
  for (let host = heap.top; host !== undefined; host = heap.top)
    if (ranking.accepts(host)) yield host;
    else heap.drop();
}

const serviceTasksOn = (host: LoadedNode, { serviceId }: Ranking): number =>
  host.activeOf.get(serviceId) ?? 0;

/**
 * Returns a host's penalty for the ranking. Recent failures count only from `failuresMax` on. A low disk and an image that was not
 * prefetched count for less than that.
 */
function penaltyOf(host: LoadedNode, { failureKey, now, prepared }: Ranking): number {
  const recent = host.recentFailures(failureKey, now);
  const failurePenalty = recent < failuresMax ? 0 : recent;
  const missingImagePenalty = prepared?.has(host.node.id) === false ? 2 : 0;
  const lowDiskPenalty = host.node.lowDisk ? 1 : 0;
  return failurePenalty + missingImagePenalty + lowDiskPenalty;
}

const compareCandidates = (a: Candidate, b: Candidate): number =>
  a.penalty - b.penalty ||
  a.tasks - b.tasks ||
  a.host.active - b.host.active ||
  a.host.order - b.host.order;

/** One value of a spread label, with the hosts or the values of the next label below it. */
interface Branch {
  /** Tasks of the service on the hosts of this branch. */
  load: number;
  readonly order: number;
  readonly picker: Picker;
}

/** Spreads tasks evenly over the values of the first label, within each value over those of the second, and so on. */
function branch(
  hosts: readonly LoadedNode[],
  labels: readonly Label[],
  ranking: Ranking,
  order = 0,
): Branch {
  const [label, ...innerLabels] = labels;
  const load = hosts.reduce((sum, host) => sum + serviceTasksOn(host, ranking), 0);
  if (label === undefined) return { load, order, picker: pickWithinGroup(hosts, ranking) };
  // nodes without the label form one group
  const byValue = Map.groupBy(hosts, ({ node }) => label(node));
  const groups = [...byValue].sort(([a], [b]) => compareText(a, b));
  const children = groups.map(([, group], i) => branch(group, innerLabels, ranking, i));
  const heap = new Heap(children, (a, b) => a.load - b.load || a.order - b.order);
  return { load, order, picker: spreadOver(heap) };
}

/** Yields a host of the branch with the fewest tasks, and removes full branches. */
function* spreadOver(heap: Heap<Branch>): Generator<LoadedNode, void> {
  for (let least = heap.top; least !== undefined; least = heap.top) {
    const { value: host } = least.picker.next();
    if (host !== undefined) {
      least.load += 1;
      heap.siftTop();
      yield host;
    } else heap.drop();
  }
}
