import { assert } from '../../common/assert.ts';
import { errorText } from '../../common/errors.ts';
import { limits } from '../../common/limits.ts';
import { addTo } from '../../common/maps.ts';
import {
  type AddressRange,
  addressRanges,
  type NetworkAddress,
  type DualAddress,
  type ServiceEndpoint,
} from '../../model/network.ts';
import { isJob } from '../../model/mode.ts';
import type { Node, Service, Task, TaskStatus } from '../../model/objects.ts';
import { isMeshPort, needsPublishedPort, portKey } from '../../model/ports.ts';
import { type Reason, ReasonCounts, reasonText } from '../../model/reason.ts';
import type { PortConfig } from '../../model/spec.ts';
import { ipv6Of } from '../network/dual-stack.ts';
import { ipv4Number, ipv4Text, isIn, sizeOf } from '../../common/ipv4.ts';
import { sameData } from '../../common/same-data.ts';
import { publishedPorts } from '../../spec/ports.ts';
import { type Change, patchNode } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';
import { isTerminal, isWanted } from '../../common/task-state.ts';
import { awaitedServiceIds } from './awaited-jobs.ts';
import type { UniqueNumbers } from './number-pool.ts';
import {
  networksOfService,
  networksOfTask,
  pluginNetworksOf,
  type SpecialNetworks,
} from './wants.ts';

/** The addresses and numbers that are in use according to the state log. A `UniqueNumbers` is a pool that knows its free numbers. */
export interface AllocationTables extends SpecialNetworks {
  /** Addresses of each overlay network, by its ID. */
  readonly addresses: ReadonlyMap<string, UniqueNumbers>;
  /** The number of addresses that tasks of jobs hold, by network ID. */
  readonly heldByJobs: ReadonlyMap<string, number>;
  /** Each node's unique number in the routing mesh and the tunnel. */
  readonly meshIndexes: UniqueNumbers;
  /** The last port that was allocated or tried. The next search begins after it. */
  lastPort: number;
  /** Ports on which host processes listen, such as `tcp/30000`. */
  readonly heldPorts: ReadonlySet<string>;
}
/** The kinds of objects, in allocation order. Services precede tasks, which are reached through their virtual IPs. Job tasks can wait. */
export const allocationOrder = ['node', 'service', 'task', 'job task'] as const;
export type AllocationKind = (typeof allocationOrder)[number];

/** Of the addresses that a network's services do not use, jobs get this share. The rest is for restarts, updates and scaling. */
const jobsShare = 0.75;

/** The range from which published ports are allocated, as in Swarm. */
const chosenPorts = { first: 30_000, last: 32_767 } as const;
/** Reports whether the published port lies in the range from which ports are allocated automatically. */
export const isChosenPort = ({ PublishedPort = 0 }: PortConfig): boolean =>
  isIn(chosenPorts, PublishedPort);

const nextPort = (last: number): number =>
  isIn(chosenPorts, last + 1) ? last + 1 : chosenPorts.first;

/** Returns the ports that are tried after `last`, as many as one query to the hosts may contain. */
export function portsAfter(last: number): readonly number[] {
  let port = last;
  return Array.from({ length: limits.descriptionListMax }, () => (port = nextPort(port)));
}

/** The reason why an allocation failed, or `soon` if a pending change is about to resolve it. */
type Blocker = Reason | typeof soon;
const soon = 'soon';
const isBlocker = (found: PortConfig | Blocker): found is Blocker =>
  found === soon || 'kind' in found;

const rangesText = (ranges: readonly AddressRange[]): string =>
  ranges.map(({ subnet, range = subnet }) => range).join(' and ');

/** Builds a node's `mesh` field. A node without a number has none, and a node without an ingress address has only its number. */
function meshEntryOf(index: number | undefined, address: number | undefined): Node['mesh'] {
  if (index === undefined) return undefined;
  return address === undefined ? { index } : { index, address: ipv4Text(address) };
}

/** Returns the ingress network's address pool, or undefined if there is no ingress network. */
export const ingressPool = ({
  ingress = '',
  addresses,
}: AllocationTables): UniqueNumbers | undefined => addresses.get(ingress);

/**
 * One allocation pass. The allocator calls `allocate` for each waiting object, and then commits `changes`:
 * - A node gets its number in the routing mesh, and an address on the ingress network.
 * - A service gets its virtual IPs and published ports.
 * - A task gets an address on each of its networks.
 *
 * The shared tables show an allocation only once it is committed. Until then, the pass's own fields remember it, so that the pass does not
 * allocate a value twice. A "blocker" is the reason why a value cannot be allocated now.
 */
export class AllocationPass {
  readonly changes: Change[] = [];
  readonly #view: View;
  readonly #tables: AllocationTables;
  readonly #now: number;
  readonly #changesMax: number;
  /** The numbers that this pass has "drawn" from each pool. The pools count them as taken only once the changes are committed. */
  readonly #drawn = new Map<UniqueNumbers, Set<number>>();
  readonly #heldByJobs: Map<string, number>;
  /** By network: whether a service other than a job uses it. */
  readonly #hasServices = new Map<string, boolean>();
  /** The IDs of the services and jobs that a release or another service waits for, computed on first use. */
  #awaitedIds: ReadonlySet<string> | undefined;
  /** By job: whether it has a task with addresses. */
  readonly #jobHasAllocatedTask = new Map<string, boolean>();
  /** The published ports that this pass has allocated, such as `tcp/30000`. */
  readonly #allocatedPorts = new Set<string>();
  /** Services that lack some of their allocations. */
  readonly #serviceBlockers = new Map<string, Blocker>();
  readonly #reasons = new ReasonCounts();

  constructor(view: View, tables: AllocationTables, now: number, changesMax: number) {
    this.#view = view;
    this.#tables = tables;
    this.#heldByJobs = new Map(tables.heldByJobs);
    this.#now = now;
    this.#changesMax = changesMax;
  }

  get isFull(): boolean {
    return this.changes.length >= this.#changesMax;
  }

  get reasons(): readonly Reason[] {
    return this.#reasons.list();
  }

  /** Allocates for one object, with at most one change. A failure does not affect other objects. */
  allocate(kind: AllocationKind, id: string): void {
    try {
      if (kind === 'node') this.#placeNode(id);
      else if (kind === 'service') this.#allocateService(id);
      else this.#allocateTask(id);
    } catch (error) {
      this.#countReason({
        kind: 'object-unreadable',
        object: `${kind} ${id}`,
        error: errorText(error),
      });
    }
  }

  /** Gives a node its number in the routing mesh, and an address on the ingress network if that exists. */
  #placeNode(id: string): void {
    const node = this.#view.node(id);
    if (node === undefined) return;
    const { meshIndexes } = this.#tables;
    const pool = ingressPool(this.#tables);
    const index = node.mesh?.index ?? this.#draw(meshIndexes);
    const address = pool && index !== undefined ? this.#draw(pool) : undefined;
    if (pool && address === undefined) this.#countReason({ kind: 'ingress-full' });
    const mesh = meshEntryOf(index, address);
    if (!sameData(mesh, node.mesh)) this.changes.push(patchNode(id, { mesh }));
  }

  #allocateService(id: string): void {
    const service = this.#view.service(id);
    if (service === undefined) return;
    const blockers: Blocker[] = [];
    const endpoint = this.#endpointFor(service, blockers);
    for (const blocker of blockers) this.#countReason(blocker);
    if (blockers.length > 0)
      this.#serviceBlockers.set(id, blockers.find((blocker) => blocker !== soon) ?? soon);
    if (!sameData(endpoint, service.endpoint))
      this.changes.push({ op: 'patch', kind: 'service', id, fields: { endpoint } });
  }

  /** Returns the service's endpoint with as much allocated as possible. The reasons for what is missing are added to `blockers`. */
  #endpointFor(service: Service, blockers: Blocker[]): ServiceEndpoint | undefined {
    const existingIps = service.endpoint?.virtualIps ?? [];
    const networks = networksOfService(service, this.#tables);
    const virtualIps = networks.flatMap((id) => {
      const existing = existingIps.find(({ networkId }) => networkId === id);
      if (existing !== undefined) return existing;
      const blocker = this.#addressBlocker(id);
      if (blocker === undefined) return this.#takeAddress(id);
      blockers.push(blocker);
      return [];
    });
    if (virtualIps.length === 0) return undefined;
    const ports = publishedPorts(service).flatMap((port) => {
      const published = isMeshPort(port) ? this.#takePort(port, service.id) : port;
      if (!isBlocker(published)) return published;
      blockers.push(published);
      return [];
    });
    return { virtualIps, ports };
  }

  /** Reserves the port for this pass and returns it, or returns why it is unavailable. A port without a number gets a free number. */
  #takePort(port: PortConfig, serviceId: string): PortConfig | Blocker {
    if (needsPublishedPort(port)) return this.#choosePort(port);
    const blocker = this.#portBlocker(portKey(port), serviceId);
    if (blocker !== undefined) return blocker;
    this.#allocatedPorts.add(portKey(port));
    return port;
  }

  /** Reserves the next free port of the automatic range, and advances `lastPort` in the shared tables. */
  #choosePort(port: PortConfig): PortConfig | Blocker {
    for (let tries = sizeOf(chosenPorts); tries > 0; tries--) {
      const PublishedPort = nextPort(this.#tables.lastPort);
      this.#tables.lastPort = PublishedPort;
      const chosen = { ...port, PublishedPort };
      const key = portKey(chosen);
      const [owner] = this.#view.where('service', 'port', key);
      if (owner !== undefined || this.#allocatedPorts.has(key) || this.#tables.heldPorts.has(key))
        continue;
      this.#allocatedPorts.add(key);
      return chosen;
    }
    return { kind: 'ports-taken', protocol: port.Protocol, ...chosenPorts };
  }

  /**
   * Returns why the service cannot publish the port, or undefined if it can. Commands reject ports of other services, but a rollback can
   * need a port that another service has taken since.
   */
  #portBlocker(key: string, serviceId: string): Blocker | undefined {
    if (this.#allocatedPorts.has(key)) return soon;
    const isSamePort = (port: PortConfig): boolean => isMeshPort(port) && portKey(port) === key;
    // If the other service holds the port but its spec no longer has it, its own allocation is about to release it.
    for (const other of this.#view.where('service', 'port', key)) {
      const holdsPort = other.id !== serviceId && other.endpoint?.ports.some(isSamePort) === true;
      if (!holdsPort) continue;
      const keepsPort = publishedPorts(other).some(isSamePort);
      return keepsPort ? { kind: 'port-taken', port: key, service: other.spec.Name } : soon;
    }
    return undefined;
  }

  /**
   * Gives a `new` task an address on each of its networks, and makes it `pending`. The task gets no address at all if its service lacks an
   * allocation, a network cannot provide the address, or jobs have used up their share. `wanted` has the addresses that a user requested.
   */
  #allocateTask(id: string): void {
    const task = this.#view.task(id);
    if (task?.status.state !== 'new' || !isWanted(task.desired)) return;
    const networks = networksOfTask(task, this.#tables);
    const pluginNetworks = pluginNetworksOf(task, this.#tables);
    const wanted = new Map(task.spec.Networks?.map(({ Target, Address }) => [Target, Address]));
    const allNetworks = [...networks, ...pluginNetworks];
    // Only the tasks of jobs have a `run`, and only their addresses count toward the jobs' share.
    const jobNetworks = task.run === undefined ? [] : allNetworks;
    const [blocker] = [
      this.#serviceBlockers.get(task.serviceId),
      ...allNetworks.map((id) => this.#addressBlocker(id, wanted.get(id))),
      ...jobNetworks.map((id) => (wanted.get(id) ? undefined : this.#jobShareBlocker(id, task))),
    ].filter((each) => each !== undefined);
    if (blocker !== undefined) return this.#recordBlocker(task, blocker);
    for (const id of jobNetworks) addTo(this.#heldByJobs, id, 1);
    if (jobNetworks.length > 0) this.#jobHasAllocatedTask.set(task.serviceId, true);
    const addresses = networks.map((id) => this.#takeAddress(id, wanted.get(id)));
    const pluginAddresses = pluginNetworks.map((id) =>
      this.#withIpv6(this.#takeAddress(id, wanted.get(id))),
    );
    const status: TaskStatus = {
      state: 'pending',
      at: this.#now,
      message: 'pending task scheduling',
    };
    const fields = { addresses, status, ...(pluginNetworks.length > 0 && { pluginAddresses }) };
    this.changes.push({ op: 'patch', kind: 'task', id, fields });
  }

  /** Records why the task cannot be allocated in its status, unless the status already has that reason. */
  #recordBlocker({ id, status }: Task, blocker: Blocker): void {
    this.#countReason(blocker);
    if (blocker === soon) return;
    const err = reasonText(blocker);
    if (status.err === err) return;
    const fields = { status: { ...status, at: this.#now, err } };
    this.changes.push({ op: 'patch', kind: 'task', id, fields });
  }

  /** Returns why the network cannot provide an address (or the `wanted` one), or undefined if it can. */
  #addressBlocker(networkId: string, wanted?: string): Blocker | undefined {
    const network = this.#view.get('network', networkId);
    const ranges = network === undefined ? [] : addressRanges(network);
    if (network === undefined || ranges.length === 0)
      return networkId === ''
        ? { kind: 'ingress-missing' }
        : { kind: 'network-missing', network: networkId };
    const { spec, plugin } = network;
    if (plugin !== undefined && plugin.options === undefined)
      return { kind: 'network-not-made', network: spec.Name, error: plugin.error };
    const pool = this.#tables.addresses.get(networkId);
    if (pool === undefined) return soon;
    if (wanted !== undefined && !pool.isFree(ipv4Number(wanted) ?? NaN, this.#drawnFrom(pool)))
      return { kind: 'address-taken', address: wanted, network: spec.Name };
    return pool.freeCount(this.#drawnFrom(pool)) === 0
      ? { kind: 'network-full', network: spec.Name, range: rangesText(ranges) }
      : undefined;
  }

  /**
   * Returns why a job's task gets no address, or undefined if it may get an address. A network's last addresses are reserved for its
   * services. The task may get an address in any of these cases:
   * - No job holds an address on the network yet. One job may always run, so that a queue advances.
   * - The jobs stay within `jobsShare`.
   * - Only jobs use the network.
   * - A release or a service waits for this job (`#mayExceedShare`).
   */
  #jobShareBlocker(networkId: string, { serviceId }: Task): Blocker | undefined {
    const pool = this.#tables.addresses.get(networkId);
    const heldByJobs = this.#heldByJobs.get(networkId) ?? 0;
    if (pool === undefined || heldByJobs === 0) return undefined;
    const notHeldByServices = heldByJobs + pool.freeCount(this.#drawnFrom(pool));
    const staysWithinShare = heldByJobs + 1 <= jobsShare * notHeldByServices;
    if (staysWithinShare) return undefined;
    const hasServices = this.#hasServices.getOrInsertComputed(networkId, () =>
      [...this.#view.where('service', 'network', networkId)].some((one) => !isJob(one)),
    );
    const network = this.#view.get('network', networkId)?.spec.Name ?? networkId;
    return hasServices && !this.#mayExceedShare(serviceId)
      ? { kind: 'addresses-reserved', network }
      : undefined;
  }

  /**
   * Reports whether a job may exceed the jobs' share of addresses. A job that a release or a service waits for may always have one task.
   * Otherwise, a long queue would fail a deploy.
   */
  #mayExceedShare(jobId: string): boolean {
    // Jobs that were dispatched from a template are the queue, and get no exception.
    if (this.#view.service(jobId)?.dispatch !== undefined) return false;
    this.#awaitedIds ??= awaitedServiceIds(this.#view);
    if (!this.#awaitedIds.has(jobId)) return false;
    const isAllocated = ({ desired, status: { state } }: Task): boolean =>
      isWanted(desired) && state !== 'new' && !isTerminal(state);
    return !this.#jobHasAllocatedTask.getOrInsertComputed(jobId, () =>
      [...this.#view.tasksOfService(jobId)].some(isAllocated),
    );
  }

  /** Allocates an address on a network that has a free one. */
  #takeAddress(networkId: string, wanted?: string): NetworkAddress {
    const pool = this.#tables.addresses.get(networkId);
    if (pool !== undefined && wanted !== undefined) {
      this.#drawnFrom(pool).add(ipv4Number(wanted) ?? NaN);
      return { networkId, address: wanted };
    }
    const address = pool && this.#draw(pool);
    assert(address !== undefined, `no address on network ${networkId}`);
    return { networkId, address: ipv4Text(address) };
  }

  #withIpv6(place: NetworkAddress): DualAddress {
    const ranges = this.#view.get('network', place.networkId)?.plugin?.ranges ?? [];
    const ipv6 = ipv6Of(ranges, place.address);
    return ipv6 === undefined ? place : { ...place, ipv6 };
  }

  #draw(pool: UniqueNumbers): number | undefined {
    const drawn = this.#drawnFrom(pool);
    const number = pool.find(drawn);
    if (number !== undefined) drawn.add(number);
    return number;
  }

  #drawnFrom(pool: UniqueNumbers): Set<number> {
    return this.#drawn.getOrInsertComputed(pool, () => new Set());
  }

  #countReason(blocker: Blocker): void {
    if (blocker !== soon) this.#reasons.add(blocker);
  }
}
