import { limits } from '../../common/limits.ts';
import { addTo } from '../../common/maps.ts';
import { addressRanges, isOverlay, type NetworkAddress } from '../../model/network.ts';
import type { Network, Node, Service, Task } from '../../model/objects.ts';
import type { Reason } from '../../model/reason.ts';
import { ipv4Of } from '../network/dual-stack.ts';
import type { HeldPort, MeshPort } from '../network/host-listeners.ts';
import { ipv4Block, ipv4Number } from '../../common/ipv4.ts';
import type { Applied, Change } from '../../store/changes.ts';
import type { Context, View } from '../../store/view.ts';
import { isTerminal, isWanted } from '../../common/task-state.ts';
import {
  type AllocationKind,
  allocationOrder,
  AllocationPass,
  type AllocationTables,
  ingressPool,
  isChosenPort,
  portsAfter,
} from './allocation-pass.ts';
import { mayAwaitMore } from './awaited-jobs.ts';
import { NumberPool, type UniqueNumbers } from './number-pool.ts';
import { PoolRow } from './pool-row.ts';
import { isAllocated, protocolsToAssign } from './wants.ts';

export interface AllocatorPass {
  readonly changes: readonly Change[];
  /** The pass ended at `changesMax`, and another one is due. */
  readonly more: boolean;
  /** What could not be allocated. */
  readonly reasons: readonly Reason[];
}

/** The tables as the allocator maintains them. A pass gets the read-only type. */
interface WritableTables extends AllocationTables {
  readonly addresses: Map<string, UniqueNumbers>;
  readonly heldByJobs: Map<string, number>;
  readonly locals: Set<string>;
  ingress: string | undefined;
  heldPorts: ReadonlySet<string>;
}

const noAddresses: readonly NetworkAddress[] = [];
/** Returns the addresses that a task holds. They are free again as soon as it has ended. */
function heldByTask(task: Task | undefined): readonly NetworkAddress[] {
  if (task === undefined || isTerminal(task.status.state)) return noAddresses;
  const { addresses = noAddresses, pluginAddresses } = task;
  return pluginAddresses === undefined ? addresses : [...addresses, ...pluginAddresses];
}
const heldByService = (service: Service | undefined): readonly NetworkAddress[] =>
  service?.endpoint?.virtualIps ?? noAddresses;

/**
 * Allocates what must be unique in the cluster: addresses, virtual IPs, published ports and places on the ingress network.
 * A value is in use exactly while a stored node, service or task holds it. The allocator derives its tables from the state log, so no value
 * can leak. `observe` updates the tables, and notes which objects wait for an allocation. `pass` then returns the changes for these
 * objects, and costs O(waiting objects). Each `#see…` method updates the tables for one change, and returns whether a pass may now succeed.
 */
export class Allocator {
  readonly #tables: WritableTables = {
    addresses: new Map(),
    heldByJobs: new Map(),
    meshIndexes: new NumberPool({ first: 1, last: limits.meshNodesMax }),
    ingress: undefined,
    locals: new Set(),
    lastPort: 0,
    heldPorts: new Set(),
  };
  /** All nodes by ID. They are checked again when the ingress network changes. */
  readonly #nodes = new Map<string, Node>();
  readonly #waiting: Readonly<Record<AllocationKind, Set<string>>> = {
    node: new Set(),
    service: new Set(),
    task: new Set(),
    'job task': new Set(),
  };

  constructor(view: View) {
    for (const network of view.list('network')) this.#seeNetwork(network.id, undefined, network);
    for (const node of view.list('node')) this.#seeNode(node.id, undefined, node);
    for (const service of view.list('service')) this.#seeService(service.id, undefined, service);
    for (const task of view.list('task')) {
      this.#seeTask(task.id, undefined, task);
      // Tasks are listed oldest first, so each pool continues after its newest address, and reuses recent addresses last.
      for (const { networkId, address } of task.addresses ?? noAddresses)
        this.#tables.addresses.get(networkId)?.skip(numberOf(address));
    }
  }

  /** Applies one transaction of the log. Returns whether a pass is due. */
  observe(applied: readonly Applied[]): boolean {
    let isRelevant = false;
    for (const change of applied) {
      const mayUnblock = this.#see(change);
      // A job that others begin to wait for may exceed the jobs' share of addresses, so that may unblock a task too.
      if (mayUnblock || mayAwaitMore(change)) isRelevant = true;
    }
    return isRelevant && Object.values(this.#waiting).some(({ size }) => size > 0);
  }

  /** Returns the next ports that a pass could assign, or an empty list if no service waits for a port. */
  portCandidates(view: View): readonly MeshPort[] {
    const waiting = [...this.#waiting.service].flatMap((id) => view.service(id) ?? []);
    const protocols = new Set(waiting.flatMap(protocolsToAssign));
    return [...protocols].flatMap((protocol) =>
      portsAfter(this.#tables.lastPort).map((port) => ({ key: `${protocol}/${port}`, bind: '' })),
    );
  }

  /** Makes later passes skip these ports, because host processes listen on them. */
  avoid(held: readonly HeldPort[]): void {
    this.#tables.heldPorts = new Set(held.map(({ key }) => key));
  }

  /** Allocates for all waiting objects of `view`, with at most `changesMax` changes. */
  pass(
    view: View,
    { now }: Pick<Context, 'now'>,
    changesMax: number = limits.transactionChangesMax,
  ): AllocatorPass {
    const pass = new AllocationPass(view, this.#tables, now, changesMax);
    for (const kind of allocationOrder)
      for (const id of this.#waiting[kind]) {
        if (pass.isFull) break;
        pass.allocate(kind, id);
      }
    return { changes: pass.changes, more: pass.isFull, reasons: pass.reasons };
  }

  /** Updates the tables for one change. Returns whether the change may let a pass allocate something. */
  #see(change: Applied): boolean {
    switch (change.kind) {
      case 'task':
        return this.#seeTask(change.id, change.before, change.after);
      case 'service':
        return this.#seeService(change.id, change.before, change.after);
      case 'node':
        return this.#seeNode(change.id, change.before, change.after);
      case 'network':
        return this.#seeNetwork(change.id, change.before, change.after);
      case 'actor':
      case 'client':
      case 'cluster':
      case 'config':
      case 'request':
      case 'secret':
      case 'domain':
      case 'proxy':
      case 'access':
      case 'alerting':
      case 'evidence':
      case 'cleanup':
      case 'hostPaths':
      case 'release':
      case 'recovery':
      case 'registry':
      case 'home':
      case 'lease':
      case 'volume':
        return false;
    }
  }

  #seeTask(id: string, before: Task | undefined, after: Task | undefined): boolean {
    const had = heldByTask(before);
    const has = heldByTask(after);
    const isFreed = this.#updatePools(had, has);
    const isOfJob = (after ?? before)?.run !== undefined;
    if (isOfJob) {
      for (const { networkId } of had) addTo(this.#tables.heldByJobs, networkId, -1);
      for (const { networkId } of has) addTo(this.#tables.heldByJobs, networkId, 1);
    }
    const waits = after?.status.state === 'new' && isWanted(after.desired);
    this.#setWaiting(isOfJob ? 'job task' : 'task', id, waits);
    return waits || isFreed;
  }

  #seeService(id: string, before: Service | undefined, after: Service | undefined): boolean {
    const isFreed = this.#updatePools(heldByService(before), heldByService(after));
    // Ports need no table, since the store has an index of them. Only the place where the next search begins is kept.
    const hasEndpointChanged = before?.endpoint !== after?.endpoint;
    if (hasEndpointChanged)
      for (const port of after?.endpoint?.ports ?? [])
        if (isChosenPort(port)) this.#tables.lastPort = port.PublishedPort ?? 0;
    const waits = after !== undefined && !this.#isAllocated(after);
    this.#setWaiting('service', id, waits);
    return waits || isFreed || hasEndpointChanged;
  }

  /** Reports whether the service has all its allocations. An unreadable service counts as waiting, so that a pass reports the error. */
  #isAllocated(service: Service): boolean {
    try {
      return isAllocated(service, this.#tables);
    } catch {
      return false;
    }
  }

  #seeNode(id: string, before: Node | undefined, after: Node | undefined): boolean {
    if (after === undefined) this.#nodes.delete(id);
    else this.#nodes.set(id, after);
    const hasMeshEntryChanged = before?.mesh !== after?.mesh;
    if (hasMeshEntryChanged) {
      const { meshIndexes } = this.#tables;
      this.#updatePools(this.#heldByNode(before), this.#heldByNode(after));
      if (before?.mesh !== undefined) meshIndexes.giveBack(before.mesh.index);
      if (after?.mesh !== undefined) meshIndexes.take(after.mesh.index);
    }
    const waits = after !== undefined && !this.#isPlaced(after);
    this.#setWaiting('node', id, waits);
    return waits || hasMeshEntryChanged;
  }

  #heldByNode(node: Node | undefined): readonly NetworkAddress[] {
    const networkId = this.#tables.ingress;
    return node?.mesh?.address === undefined || networkId === undefined
      ? noAddresses
      : [{ networkId, address: node.mesh.address }];
  }

  /** Reports whether the node's mesh entry is current: it has an address on the ingress network, or none if that network does not exist. */
  #isPlaced(node: Node): boolean {
    const { mesh } = node;
    const pool = ingressPool(this.#tables);
    if (pool !== undefined) return mesh?.address !== undefined && pool.has(numberOf(mesh.address));
    return mesh !== undefined && mesh.address === undefined;
  }

  #seeNetwork(id: string, before: Network | undefined, after: Network | undefined): boolean {
    const { addresses, locals } = this.#tables;
    if (after === undefined || addressRanges(after).length === 0) addresses.delete(id);
    else if (!addresses.has(id)) addresses.set(id, poolOf(after));
    if (after !== undefined && !isOverlay(after.spec)) locals.add(id);
    else locals.delete(id);
    if ((after ?? before)?.spec.Ingress === true) {
      this.#tables.ingress = after?.id;
      for (const node of this.#nodes.values()) this.#seeNode(node.id, undefined, node);
    }
    return true;
  }

  /** Updates the pools after an object's addresses changed. Returns whether an address has become free. */
  #updatePools(before: readonly NetworkAddress[], after: readonly NetworkAddress[]): boolean {
    if (before === after) return false;
    const { addresses } = this.#tables;
    const freed = before.filter((held) => !isAmong(held, after));
    for (const { networkId, address } of freed)
      addresses.get(networkId)?.giveBack(numberOf(address));
    for (const held of after)
      if (!isAmong(held, before)) addresses.get(held.networkId)?.take(numberOf(held.address));
    return freed.length > 0;
  }

  #setWaiting(kind: AllocationKind, id: string, waits: boolean): void {
    if (waits) this.#waiting[kind].add(id);
    else this.#waiting[kind].delete(id);
  }
}

const isAmong = (held: NetworkAddress, all: readonly NetworkAddress[]): boolean =>
  all.some(({ networkId, address }) => networkId === held.networkId && address === held.address);

/** Converts an IPv4 address to a number. An invalid address becomes NaN, which belongs to no pool. */
const numberOf = (address: string): number => ipv4Number(address) ?? Number.NaN;

/** Returns a network's address pool. It excludes the network, broadcast and gateway addresses, and those that the user has reserved. */
function poolOf(network: Network): UniqueNumbers {
  const ranges = addressRanges(network);
  const auxiliary = network.spec.IPAM.Config.flatMap(({ AuxiliaryAddresses = {} }) =>
    Object.values(AuxiliaryAddresses),
  );
  const ipv6Gateways = ranges.map(({ ipv6 }) => ipv6?.gateway);
  // Only IPv4 addresses are allocated, so a reserved IPv6 address excludes the IPv4 address that corresponds to it.
  const reserved = [...auxiliary, ...ipv6Gateways].map((address = '') =>
    numberOf(address.includes(':') ? (ipv4Of(ranges, address) ?? '') : address),
  );
  const pools = ranges.map(({ subnet: cidr, range = '', gateway }) => {
    const subnet = ipv4Block(cidr) ?? { first: 0, last: -1 };
    const excluded = [subnet.first, subnet.last, numberOf(gateway), ...reserved];
    return new NumberPool(ipv4Block(range) ?? subnet, excluded);
  });
  const [only] = pools;
  return only !== undefined && pools.length === 1 ? only : new PoolRow(pools);
}
