import { limits } from '../../common/limits.ts';
import { addTo, setNewest } from '../../common/maps.ts';
import { isSchedulable } from '../../model/node-state.ts';
import type { Node } from '../../model/objects.ts';
import { Capacity } from './capacity.ts';
import type { Needs } from '../../spec/needs.ts';
import { recordErrorOf } from '../../model/record-error.ts';

/** Older failures do not affect the ranking of a node (swarm-compat §4.5), ms. */
const failureWindowMs = 5 * 60_000;

/** A node with its load, called a "host" in the scheduler. A "wanted" or "active" task is a task that has not been told to stop. */
export class LoadedNode {
  /** Whether the node accepts new tasks. */
  isReady = false;
  /** The error in the node's stored record, if it is malformed. Such a node accepts no tasks. */
  recordError: string | undefined;
  readonly capacity = new Capacity();
  /** Order of insertion; the last tie-break. */
  readonly order: number;
  /** The number of wanted tasks on the node. `activeOf` has it by service. */
  active = 0;
  readonly activeOf = new Map<string, number>();
  /** What tasks use, by priority. */
  readonly #shares = new Map<number, Share>();
  readonly #failures = new Map<string, number[]>();
  #node: Node;

  constructor(node: Node, order: number) {
    this.#node = node;
    this.order = order;
    this.update(node);
  }

  get node(): Node {
    return this.#node;
  }

  update(node: Node): void {
    this.#node = node;
    this.recordError = recordErrorOf(node);
    this.isReady = this.recordError === undefined && isSchedulable(node);
    if (this.recordError === undefined) this.capacity.resize(node);
  }

  /** Returns what the tasks below this priority use, or undefined if there are none. */
  usageBelow(priority: number): Share | undefined {
    let all: Share | undefined;
    for (const [other, { tasks, nanoCpus, memoryBytes }] of this.#shares) {
      if (other >= priority) continue;
      all ??= { tasks: 0, nanoCpus: 0, memoryBytes: 0 };
      all.tasks += tasks;
      all.nanoCpus += nanoCpus;
      all.memoryBytes += memoryBytes;
    }
    return all;
  }

  /** Adds a task's load to the totals by priority, or subtracts it. Only `NodeSet.add` and `NodeSet.remove` call it. */
  share({ needs, priority, active }: Load, sign: 1 | -1): void {
    const key = active ? priority : stoppingPriority;
    const share = this.#shares.getOrInsertComputed(key, () => ({
      tasks: 0,
      nanoCpus: 0,
      memoryBytes: 0,
    }));
    share.tasks += sign;
    share.nanoCpus += sign * needs.nanoCpus;
    share.memoryBytes += sign * needs.memoryBytes;
    if (share.tasks === 0) this.#shares.delete(key);
  }

  /** Records that a task of one version of a service (`key`) failed on this node at `at`, ms. */
  fail(key: string, at: number): void {
    const times = this.#failures.get(key) ?? [];
    if (times.push(at) > limits.nodeFailuresRetained) times.shift();
    setNewest(this.#failures, key, times, limits.nodeFailingServicesRetained);
  }

  recentFailures(key: string, now: number): number {
    const times = this.#failures.get(key);
    if (times === undefined) return 0;
    return times.filter((at) => at > now - failureWindowMs).length;
  }
}

/** The priority under which stopping tasks are counted. It is the lowest, because they free their capacity for any other task. */
const stoppingPriority = Number.NEGATIVE_INFINITY;

/** What some tasks use of their host. */
interface Share {
  tasks: number;
  nanoCpus: number;
  memoryBytes: number;
}

/** What one task uses of its host. */
export interface Load {
  readonly serviceId: string;
  readonly needs: Needs;
  /** The task is wanted. Tasks that are stopping do not count for the ranking. */
  readonly active: boolean;
  readonly priority: number;
}

/** All nodes with their loads, ordered by their number of tasks. Every change costs O(1). */
export class NodeSet {
  readonly #hosts = new Map<string, LoadedNode>();
  /** Hosts by their number of active tasks. */
  readonly #levels: Set<LoadedNode>[] = [];
  #arrivals = 0;

  host(nodeId: string): LoadedNode | undefined {
    return this.#hosts.get(nodeId);
  }

  hosts(): Iterable<LoadedNode> {
    return this.#hosts.values();
  }

  /** Yields the hosts, the emptiest first. A host that gets a task during the iteration is yielded again, at its new load. */
  *byLoad(): Generator<LoadedNode, void> {
    for (let level = 0; level < this.#levels.length; level++) yield* this.#levels[level] ?? [];
  }

  /** Adds or updates a node. Returns the error in the node's record, if there is one and it has not been returned before. */
  put(node: Node): string | undefined {
    const host = this.#hosts.get(node.id);
    if (host === undefined) {
      const created = new LoadedNode(node, this.#arrivals++);
      this.#hosts.set(node.id, created);
      this.#level(0).add(created);
      return created.recordError;
    }
    const before = host.recordError;
    host.update(node);
    return host.recordError === before ? undefined : host.recordError;
  }

  delete(nodeId: string): void {
    const host = this.#hosts.get(nodeId);
    if (host === undefined) return;
    this.#hosts.delete(nodeId);
    this.#level(host.active).delete(host);
  }

  /** Adds a task's load to a host. Here and in `remove`, the host must belong to this set. */
  add(host: LoadedNode, load: Load): void {
    host.capacity.take(load.needs);
    host.share(load, 1);
    if (load.active) this.#count(host, load.serviceId, 1);
  }

  remove(host: LoadedNode, load: Load): void {
    host.capacity.release(load.needs);
    host.share(load, -1);
    if (load.active) this.#count(host, load.serviceId, -1);
  }

  #count(host: LoadedNode, serviceId: string, by: 1 | -1): void {
    addTo(host.activeOf, serviceId, by);
    this.#level(host.active).delete(host);
    host.active += by;
    this.#level(host.active).add(host);
  }

  #level(active: number): Set<LoadedNode> {
    let level = this.#levels[active];
    if (level === undefined) {
      for (let i = this.#levels.length; i <= active; i++) this.#levels.push(new Set());
      level = this.#levels[active] as Set<LoadedNode>;
    }
    return level;
  }
}
