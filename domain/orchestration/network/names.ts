import { isInSubnet } from '../../common/ipv4.ts';
import { type OverlayConfig, subnetsOf } from '../../model/network.ts';
import { ipv4Of, ipv6Of } from './dual-stack.ts';
import {
  rowKey,
  type ServiceRow,
  type TableChange,
  type TableRow,
  type TaskRow,
} from '../../model/network-rows.ts';

/** The result of resolving a name for one container. `addresses` is empty if the name exists but nothing serves it now. */
export interface Resolved {
  readonly addresses: readonly string[];
  /** The corresponding IPv6 addresses; absent on networks without IPv6. */
  readonly ipv6?: readonly string[];
  /** Set if an external DNS name has priority over this result, so that no container can take `github.com`. */
  readonly yields?: true;
  /** The addresses must stay in this order. */
  readonly isOrdered?: true;
}

const resultsMax = 1_000;

/**
 * Resolves DNS names on this node's networks, from the tables (rows of services and tasks) that the leader sends. A container, the
 * "client", can resolve only names on its own networks. If two services on one network share a name, the name resolves to both services.
 * Each of these lookups tries all of the client's networks, before the next lookup begins:
 * - the name of the client's own service, in the special cases of `resolveOwn`;
 * - the names of services and tasks;
 * - the names of "attached" containers, which users have started outside of any service;
 * - the hostnames of tasks.
 *
 * A task "serves" when clients may be sent to it. A "member" is a replica of a replicated database, and a `quorum` is that database's name.
 * This class selects the client's networks, and `NetworkNames` resolves a name on one of them. An update costs O(changed rows).
 */
export class ClusterNames {
  readonly #networks = new Map<string, NetworkNames>();
  /** Cached results by client and name, cleared on every change. With a TTL of 0, clients repeat their queries often. */
  readonly #results = new Map<string, Resolved>();

  apply({ networkId, isWhole, put, remove }: TableChange): void {
    this.#results.clear();
    let network = this.#networks.get(networkId);
    if (network === undefined || isWhole)
      this.#networks.set(networkId, (network = new NetworkNames()));
    for (const key of remove) network.remove(key);
    for (const row of put) network.put(row);
  }

  forget(networkId: string): void {
    this.#results.clear();
    this.#networks.delete(networkId);
  }

  /**
   * Resolves a name for one container.
   * @param client address of the container that sent the query
   * @param name without a trailing dot; case-insensitive
   * @returns undefined for a name that does not exist on these networks
   */
  resolve(client: string, name: string): Resolved | undefined {
    const wanted = name.toLowerCase();
    const key = `${client} ${wanted}`;
    const cached = this.#results.get(key);
    if (cached !== undefined) return cached;
    const found = this.#resolve(client, wanted);
    if (this.#results.size >= resultsMax) this.#results.clear();
    if (found !== undefined) this.#results.set(key, found);
    return found;
  }

  #resolve(client: string, wanted: string): Resolved | undefined {
    const networks = this.#namedNetworksOf(client);
    const { id = '', nodeId = '' } = this.#taskRowAt(client) ?? {};
    const onAnyNetwork = (
      lookUp: (network: NetworkNames) => Resolved | undefined,
    ): Resolved | undefined =>
      firstServed(networks.map((network) => network.withIpv6(lookUp(network))));
    return (
      onAnyNetwork((network) => network.resolveOwn(wanted, id)) ??
      onAnyNetwork((network) => network.resolve(wanted, id)) ??
      onAnyNetwork((network) => network.resolveAttached(wanted, nodeId)) ??
      onAnyNetwork((network) => network.resolveHostname(wanted))
    );
  }

  /** Performs a reverse lookup for a container. Returns the task's or service's name, followed by the network's name. */
  reverse(client: string, address: string): string | undefined {
    for (const network of this.#namedNetworksOf(client)) {
      const name = network.nameOf(address);
      if (name !== undefined) return name;
    }
    return undefined;
  }

  /** Returns the gateway address of the container at `address`, if that container shares a node and a network with the client. */
  gatewayOfNeighbour(client: string, address: string): string | undefined {
    const nodeId = this.#taskRowAt(client)?.nodeId;
    return this.#namedNetworksOf(client)
      .find((network) => network.taskAt(address)?.nodeId === nodeId)
      ?.gatewayOf(address);
  }

  /** Reports whether a container may resolve external names. A container that is only on internal networks may not. */
  mayResolveExternal(client: string): boolean {
    return this.#networksOf(client).some(({ isInternal }) => !isInternal);
  }

  /** Returns the ID of the task with this address, which is unique in the cluster. */
  taskAt(client: string): string | undefined {
    return this.#taskRowAt(client)?.id;
  }

  #taskRowAt(client: string): TaskRow | undefined {
    for (const network of this.#networks.values()) {
      const task = network.taskAt(client);
      if (task !== undefined) return task;
    }
    return undefined;
  }

  /** Returns the client's networks that have DNS names, sorted as Docker does: by name, with internal ones last. */
  #namedNetworksOf(client: string): readonly NetworkNames[] {
    return this.#networksOf(client)
      .filter(({ hasNames }) => hasNames)
      .toSorted(
        (a, b) => Number(a.isInternal) - Number(b.isInternal) || (a.name < b.name ? -1 : 1),
      );
  }

  /** Returns all networks of the container with this address. A task has an address on each of its networks. */
  #networksOf(client: string): readonly NetworkNames[] {
    const id = this.taskAt(client);
    return id === undefined
      ? []
      : [...this.#networks.values()].filter((network) => network.hasTask(id));
  }
}

/**
 * Chooses among the results of the client's networks, because a service has different addresses on each. The first result with addresses
 * wins. If no result has addresses, an empty result is returned, which means that the name exists.
 */
const firstServed = (found: readonly (Resolved | undefined)[]): Resolved | undefined =>
  found.find((one) => one !== undefined && one.addresses.length > 0) ??
  found.find((one) => one !== undefined);

/** Reports whether the row belongs to a standalone container, which is its own service (`domain/orchestration/sessions/attachment.ts`). */
const isAttached = (row: TableRow): row is TaskRow =>
  row.kind === 'task' && row.serviceId === row.id;

/**
 * Reports whether the service belongs to the same replicated database as the client. In this file, `quorum` is the client's
 * `natswarm.quorum` label, which names that database; it is undefined for other clients.
 */
const isOfQuorum = (service: ServiceRow, quorum: string | undefined): boolean =>
  quorum !== undefined && service.quorum === quorum;

/** The prefix for the addresses of a service's tasks instead of its virtual IP. */
const tasksPrefix = 'tasks.';

/** The DNS names of one network, indexed from the rows of its table. */
class NetworkNames {
  readonly #rows = new Map<string, TableRow>();
  /** Row keys of services and tasks, by lower-case name. */
  readonly #keysByName = new Map<string, Set<string>>();
  /** Row keys of standalone containers, by lower-case name. */
  readonly #attachedKeysByName = new Map<string, Set<string>>();
  /** Row keys of tasks, by hostname. */
  readonly #taskKeysByHostname = new Map<string, Set<string>>();
  /** Keys of services and tasks, by address. */
  readonly #keysByAddress = new Map<string, string>();
  /** Row keys of tasks, by service ID. */
  readonly #taskKeysByService = new Map<string, Set<string>>();
  /** The suffix of names on this network, with a dot; '' until its own row exists. */
  #suffix = '';
  name = '';
  isInternal = false;
  /** False for the ingress and proxy networks, which have no DNS names. */
  hasNames = false;
  #overlay: OverlayConfig | undefined;

  put(row: TableRow): void {
    const key = rowKey(row);
    this.remove(key);
    this.#rows.set(key, row);
    if (row.kind === 'network') {
      this.name = row.name;
      this.#suffix = `.${row.name.toLowerCase()}`;
      this.isInternal = row.isInternal;
      this.hasNames = !row.isIngress && !row.isProxied;
      this.#overlay = row.overlay;
    }
    if (row.kind === 'task') add(this.#taskKeysByService, row.serviceId, key);
    if (row.kind === 'task' && row.hostname) add(this.#taskKeysByHostname, row.hostname, key);
    for (const name of namesOf(row)) add(this.#nameIndexFor(row), name, key);
    const address = addressOf(row);
    if (address !== undefined) this.#keysByAddress.set(address, key);
  }

  remove(key: string): void {
    const row = this.#rows.get(key);
    if (row === undefined) return;
    this.#rows.delete(key);
    if (row.kind === 'task') drop(this.#taskKeysByService, row.serviceId, key);
    if (row.kind === 'task' && row.hostname) drop(this.#taskKeysByHostname, row.hostname, key);
    for (const name of namesOf(row)) drop(this.#nameIndexFor(row), name, key);
    const address = addressOf(row);
    // The address may already belong to another row, which arrived before this removal.
    if (address !== undefined && this.#keysByAddress.get(address) === key)
      this.#keysByAddress.delete(address);
  }

  hasTask(id: string): boolean {
    return this.#rows.has(rowKey({ kind: 'task', id }));
  }

  taskAt(address: string): TaskRow | undefined {
    const row = this.#rows.get(this.#keysByAddress.get(address) ?? '');
    return row?.kind === 'task' ? row : undefined;
  }

  gatewayOf(address: string): string | undefined {
    const subnets = this.#overlay ? subnetsOf(this.#overlay) : [];
    return subnets.find(({ subnet }) => isInSubnet(subnet, address))?.gateway;
  }

  withIpv6(found: Resolved | undefined): Resolved | undefined {
    const overlay = this.#overlay;
    if (found === undefined || overlay?.ipv6 === undefined) return found;
    return { ...found, ipv6: found.addresses.flatMap((address) => ipv6Of(overlay, address) ?? []) };
  }

  /** Returns the name for a reverse lookup of an IPv4 or IPv6 address. */
  nameOf(given: string): string | undefined {
    const address = given.includes(':') && this.#overlay ? ipv4Of(this.#overlay, given) : given;
    const row = this.#rows.get(this.#keysByAddress.get(address ?? '') ?? '');
    if (row?.kind !== 'task' && row?.kind !== 'service') return undefined;
    // If the container's name resolves only to other containers or services, the reverse lookup must not return that name.
    if (isAttached(row) && !this.#leadsTo(row)) return undefined;
    return `${row.name}${this.#suffix}`;
  }

  /**
   * Resolves the name of the querying task's own service, or returns undefined if the normal lookup applies.
   * Until a task serves, the name of its service leads to the task itself, for its health check, and then to the other replicas.
   * With `resolvesToSelf`, the task always takes the place of its service, so that it can bind the name.
   */
  resolveOwn(name: string, taskId: string): Resolved | undefined {
    const { task, service } = this.#rowsOf(taskId);
    if (!task || !service) return undefined;
    if (task.isServing && !service.resolvesToSelf) return undefined;
    const bare = this.#withoutSuffix(name) ?? name;
    if (!namesOf(service).includes(bare)) return undefined;
    const { quorum, resolvesToSelf } = service;
    const replicas = resolvesToSelf ? [] : this.#taskAddressesOf(service, quorum);
    // Members of a cluster may find each other by an alias that their services share.
    // The addresses of those other services are appended, without the ones of the task's own service.
    const serviceAddresses = this.#addressesOf(rowKey(service), quorum);
    const includesOtherServices = task.isServing || quorum;
    const allWithName = includesOtherServices ? this.#findServiceOrTask(bare, quorum) : undefined;
    const ofOtherServices =
      allWithName?.addresses.filter((address) => !serviceAddresses.includes(address)) ?? [];
    const addresses = [...new Set([task.address, ...replicas, ...ofOtherServices])];
    return { addresses, isOrdered: true };
  }

  /**
   * Resolves names of services and tasks: `name` and `tasks.name`, each also followed by the network's name.
   * @param taskId the task that sent the query. A member of a replicated database also finds the members that are starting.
   */
  resolve(name: string, taskId: string): Resolved | undefined {
    const bare = this.#withoutSuffix(name);
    const quorum = this.#rowsOf(taskId).service?.quorum;
    return (
      this.#findServiceOrTask(name, quorum) ??
      (bare === undefined ? undefined : this.#findServiceOrTask(bare, quorum))
    );
  }

  #rowsOf(taskId: string): { readonly task?: TaskRow; readonly service?: ServiceRow } {
    const task = this.#rows.get(rowKey({ kind: 'task', id: taskId }));
    if (task?.kind !== 'task') return {};
    const service = this.#rows.get(rowKey({ kind: 'service', id: task.serviceId }));
    return service?.kind === 'service' ? { task, service } : { task };
  }

  /**
   * Resolves names of users' containers: `name`, also followed by the network's name.
   * @param nodeId node of the container that sent the query
   */
  resolveAttached(name: string, nodeId: string): Resolved | undefined {
    const bare = this.#withoutSuffix(name);
    return (
      this.#findAttached(name, nodeId) ??
      (bare === undefined ? undefined : this.#findAttached(bare, nodeId))
    );
  }

  /** Resolves to the serving tasks with this hostname. While no such task serves, it resolves to all of them, as task names always do. */
  resolveHostname(name: string): Resolved | undefined {
    const keys =
      this.#taskKeysByHostname.get(name) ??
      this.#taskKeysByHostname.get(this.#withoutSuffix(name) ?? '');
    if (keys === undefined) return undefined;
    const all = [...keys].map((key) => this.#rows.get(key) as TaskRow);
    const serving = all.filter(({ isServing }) => isServing);
    const addresses = (serving.length > 0 ? serving : all).map(({ address }) => address);
    const yields = all.some((row) => row.hostnameYields && row.hostname === name);
    return { addresses, ...(yields && { yields }) };
  }

  #withoutSuffix(name: string): string | undefined {
    return name.endsWith(this.#suffix) ? name.slice(0, -this.#suffix.length) : undefined;
  }

  #nameIndexFor(row: TableRow): Map<string, Set<string>> {
    return isAttached(row) ? this.#attachedKeysByName : this.#keysByName;
  }

  /**
   * Looks up a service or task name, or `tasks.<service>`.
   * @param quorum the cluster of the client, if it is a member
   */
  #findServiceOrTask(name: string, quorum?: string): Resolved | undefined {
    const keys = [...(this.#keysByName.get(name) ?? [])];
    const services = keys.filter((key) => this.#rows.get(key)?.kind === 'service');
    // A service has priority over a task with the same name.
    const holders = services.length > 0 ? services : keys;
    if (holders.length > 0)
      return { addresses: holders.flatMap((key) => this.#addressesOf(key, quorum)) };
    if (!name.startsWith(tasksPrefix)) return undefined;
    return this.#findTasksOfService(name.slice(tasksPrefix.length), quorum);
  }

  /** Resolves `tasks.<serviceName>` to the tasks of all services with that name. */
  #findTasksOfService(serviceName: string, quorum: string | undefined): Resolved | undefined {
    const services = [...(this.#keysByName.get(serviceName) ?? [])]
      .map((key) => this.#rows.get(key))
      .filter((row) => row?.kind === 'service');
    if (services.length === 0) return undefined;
    return { addresses: services.flatMap((service) => this.#taskAddressesOf(service, quorum)) };
  }

  /**
   * Resolves a standalone container's name. Containers on one node can share a name, as in Docker. If several nodes have it, the node whose
   * container attached first wins.
   */
  #findAttached(name: string, nodeId: string): Resolved | undefined {
    const rows = [...(this.#attachedKeysByName.get(name) ?? [])]
      .flatMap((key) => this.#rows.get(key) ?? [])
      .filter(isAttached)
      .toSorted((a, b) => (a.attachedAt ?? 0) - (b.attachedAt ?? 0) || (a.id < b.id ? -1 : 1));
    // A container on a lost node does not serve, so it loses the name to the next one until its node returns.
    const first = rows.find(({ isServing }) => isServing) ?? rows[0];
    if (first === undefined) return undefined;
    const addresses = rows.filter((row) => row.nodeId === first.nodeId).map((row) => row.address);
    const mayBeExternal = name.includes('.') && first.nodeId !== nodeId;
    return { addresses, ...(mayBeExternal && { yields: true }) };
  }

  /** Reports whether a standalone container's name resolves to that container, and not to another holder of the name. */
  #leadsTo({ name, nodeId, address }: TaskRow): boolean {
    const wanted = name.toLowerCase();
    const found = this.#findServiceOrTask(wanted) ?? this.#findAttached(wanted, nodeId);
    return found?.addresses.includes(address) === true;
  }

  /** Returns the addresses to which the name of this row resolves: a task's address, or a service's virtual IP or tasks. */
  #addressesOf(key: string, quorum: string | undefined): readonly string[] {
    const row = this.#rows.get(key);
    // A task's own name always resolves, because tasks of databases need each other before they are healthy.
    if (row?.kind === 'task') return [row.address];
    if (row?.kind !== 'service') return [];
    if (row.virtualIp === undefined) return this.#taskAddressesOf(row, quorum);
    // The virtual IP leads only to tasks that serve. While none does, members of the same database get the starting tasks instead.
    const hasNoServingPeer = isOfQuorum(row, quorum) && this.#taskAddressesOf(row).length === 0;
    const starting = hasNoServingPeer ? this.#taskAddressesOf(row, quorum) : [];
    return starting.length > 0 ? starting : [row.virtualIp];
  }

  /** Returns the addresses of the service's serving tasks. A client of the same replicated database also gets the starting tasks. */
  #taskAddressesOf(service: ServiceRow, quorum?: string): readonly string[] {
    const isPeer = isOfQuorum(service, quorum);
    return [...(this.#taskKeysByService.get(service.id) ?? [])].flatMap((key) => {
      const task = this.#rows.get(key);
      if (task?.kind !== 'task') return [];
      return task.isServing || (isPeer && task.isStarting) ? task.address : [];
    });
  }
}

function namesOf(row: TableRow): readonly string[] {
  const names =
    row.kind === 'service' || row.kind === 'task' ? [row.name, ...(row.aliases ?? [])] : [];
  return names.filter((name) => name !== '').map((name) => name.toLowerCase());
}

function addressOf(row: TableRow): string | undefined {
  if (row.kind === 'task') return row.address;
  return row.kind === 'service' ? row.virtualIp : undefined;
}

const add = (sets: Map<string, Set<string>>, name: string, key: string): unknown =>
  sets.getOrInsertComputed(name, () => new Set()).add(key);

function drop(sets: Map<string, Set<string>>, name: string, key: string): void {
  const set = sets.get(name);
  set?.delete(key);
  if (set?.size === 0) sets.delete(name);
}
