import { isIPv6 } from 'node:net';
import { type OverlayConfig, subnetsOf } from '../domain/model/network.ts';
import { ipv6Of } from '../domain/orchestration/network/dual-stack.ts';
import { rowKey } from '../domain/model/network-rows.ts';
import { Rounds } from '../lib/async.ts';
import { Cuts } from './connections/cuts.ts';
import { isHeldVerdict } from './connections/held.ts';
import { strayQueries } from './connections/stray-queries.ts';
import type { Entries, EntryChanges } from './tables/ledger.ts';
import type { HostPorts } from './host-ports.ts';
import { Pace } from './pace.ts';
import type { Machine } from './ports.ts';
import type { PlaneParts, Presence } from './presence.ts';
import { zoneProbe } from './firewall/dns-rules.ts';
import { bridgeElements } from './firewall/isolation.ts';
import { Rules } from './firewall/rules.ts';
import { type Mesh, type Shape, sourcePorts, type Underlay } from './firewall/ruleset.ts';
import type { Sleepers } from './connections/sleepers.ts';
import type { Touched } from './tables/tables.ts';
import { gatewayOf, settingsOf } from './tables/row-settings.ts';

/*
 * Directs packets to their tasks, by turning the network tables into two kinds of kernel settings:
 * - "Peers" are the neighbor and forwarding entries of a VXLAN device. They say which node has which container.
 * - "Elements" are the contents of natswarm's nftables sets and maps, such as the tasks behind a virtual IP.
 *
 * This takes two steps. `updateSettings` records the wanted settings in memory when a table changes. `direct` then writes the differences
 * to the kernel, and has the connections to ended tasks deleted. A `Presence` is one subnet of a network on this machine.
 */

/** What `Traffic` needs. `sleepers` notices clients of services that are scaled to zero. */
export interface TrafficOptions extends Omit<PlaneParts, 'machine'> {
  readonly machine: Pick<
    Machine,
    'bridge' | 'connections' | 'conntrack' | 'ip' | 'nft' | 'peers' | 'tables'
  >;
  readonly sleepers: Pick<Sleepers, 'watch'>;
  readonly hostPorts: Pick<HostPorts, 'review' | 'closed'>;
  readonly localBridges: () => readonly string[];
}

/** Keeps the peers of the VXLAN devices and natswarm's nftables in line with the network tables, so that packets reach their tasks. */
export class Traffic {
  readonly #options: TrafficOptions;
  readonly #rules: Rules;
  readonly #rounds: Rounds<boolean>;
  readonly #cuts: Cuts;
  /** The subnets whose peers could not be updated. */
  readonly #withWrongPeers = new Set<Presence>();
  /** Whether the kernel has nftables for bridges, and conntrack zones. Each is undefined until it has been probed. */
  #hasBridgeRules: boolean | undefined;
  #hasZones: boolean | undefined;
  /**
   * Whether the last search found stray DNS flows, which bypass the redirect to the DNS sockets that systemd holds. Their late responses
   * can cause more, so the next check repeats the search.
   */
  #hadStrays = false;

  constructor(options: TrafficOptions) {
    this.#options = options;
    this.#rules = new Rules(options.machine, !options.hadNetworks);
    const { problems } = options;
    // `Pace` delays rounds while changes keep coming, so that one round applies many of them.
    const pace = new Pace();
    const round = (): Promise<boolean> => problems.guard('traffic', this.#direct());
    this.#rounds = new Rounds(
      () => pace.count(round),
      () => pace.ready(),
    );
    this.#cuts = new Cuts(options.machine, problems);
  }

  /** Recomputes the wanted peers and elements for these changed or removed rows. The kernel gets them with the next `direct`. */
  updateSettings({ id, table, subnet, peers }: Presence, keys: Iterable<string>): void {
    const { self, sleepers } = this.#options;
    const peersByRow = new Map<string, Entries>();
    const elementsByRow = new Map<string, Entries>();
    for (const key of keys) {
      const settings = settingsOf(table, key, self, subnet);
      peersByRow.set(key, settings.peers);
      elementsByRow.set(`${id}/${key}`, settings.elements);
      if (settings.elements.some(([, value]) => isHeldVerdict(value))) sleepers.watch();
    }
    peers.set(peersByRow);
    this.#rules.elements.set(elementsByRow);
  }

  /** Drops the nftables elements of a subnet that was removed from this machine. The next update deletes them from the kernel. */
  erase(presence: Presence): void {
    const { id, table } = presence;
    this.#forgetFailure(presence);
    const keys = table.whole().put.map(rowKey);
    const owners = [...keys.map((key) => `${id}/${key}`), enginePortsOwner(id)];
    this.#rules.elements.set(new Map(owners.map((owner) => [owner, []])));
  }

  /** Writes the wanted settings to the kernel. Resolves with whether that succeeded for the rules, and for the peers of these subnets. */
  async direct(presences: Iterable<Presence> = []): Promise<boolean> {
    const isDone = await this.#rounds.next();
    return isDone && [...presences].every((one) => !this.#withWrongPeers.has(one));
  }

  /** Ends connections to these tasks after the next change of the rules. */
  cut({ dead, leaving }: Pick<Touched, 'dead' | 'leaving'>, overlay?: OverlayConfig): void {
    const withIpv6 = (address: string): readonly string[] => {
      const ipv6 = overlay && ipv6Of(overlay, address);
      return ipv6 === undefined ? [address] : [address, ipv6];
    };
    this.#cuts.note({ dead: [...dead].flatMap(withIpv6), leaving: [...leaving].flatMap(withIpv6) });
  }

  /**
   * Loads natswarm's rules again if another program has removed them. Resolves with true if they had been removed, even if an ordinary
   * update has already restored them.
   */
  async check(): Promise<boolean> {
    const { problems } = this.#options;
    let isRemoved = false;
    try {
      isRemoved = await this.#rules.isDamaged();
      if (isRemoved) this.#rules.invalidate();
      problems.resolve('rules');
    } catch (error) {
      problems.fail('rules', error);
    }
    const hadStrays = this.#hadStrays;
    await this.direct();
    if (hadStrays) await this.#cutStrayQueries();
    return this.#rules.takeLoss() || isRemoved;
  }

  /** Causes all settings to be verified: other programs may have changed some. */
  invalidate(): void {
    this.#rules.invalidate();
    for (const presence of this.#options.presences.values()) presence.invalidate();
  }

  /** Removes all of natswarm's rules. Rejects with nft's error. */
  async removeAll(): Promise<void> {
    await this.#rounds.next();
    this.#rules.invalidate();
    await this.#rules.remove();
  }

  /** Applies the settings, with one retry. After a failure the kernel's state is unknown, so the retry reads it first. */
  async #direct(): Promise<boolean> {
    return (await this.#attempt()) || (await this.#attempt());
  }

  async #attempt(): Promise<boolean> {
    const { problems } = this.#options;
    try {
      await this.#cuts.cutAfter(() => this.#update());
      problems.resolve('traffic');
      return true;
    } catch (error) {
      problems.fail('traffic', error);
      return false;
    }
  }

  /** Updates the peers and the rules. Resolves with the UDP ports that lead to tasks for the first time. */
  async #update(): Promise<readonly string[]> {
    const { presences, hostPorts, names, localBridges } = this.#options;
    await hostPorts.review();
    if (presences.size === 0) {
      await this.#rules.remove();
      return [];
    }
    await this.#updatePeers();
    this.#rules.elements.set(new Map([...presences.values()].map(enginePortElements)));
    const bridges = [...presences.keys()].map((id) => names.bridge(id));
    this.#setElements('bridges', bridges.flatMap(bridgeElements));
    this.#setElements('local bridges', localBridges().map(localBridgeElement));
    const shape = await this.#shape();
    // Nothing may be awaited between this line and the update. Otherwise a newer table could add a port that `closed` lacks.
    this.#setElements('closed', hostPorts.closed().flatMap(closedPortElements));
    const wasLoaded = this.#rules.isLoaded;
    const udpPorts = await this.#rules.update(shape);
    const mayHaveStrayQueries = !wasLoaded && shape.hasHeldDns && !shape.hasZones;
    if (mayHaveStrayQueries) await this.#cutStrayQueries();
    return udpPorts;
  }

  /** Replaces the wanted elements of one group. `owner` is the group's name in the ledger, and is not sent to the kernel. */
  #setElements(owner: string, elements: Entries): void {
    this.#rules.elements.set(new Map([[owner, elements]]));
  }

  /** Deletes the DNS flows that began without the redirect. Conntrack zones make this unnecessary (dns-rules.ts). Never rejects. */
  async #cutStrayQueries(): Promise<void> {
    const { presences, self, machine, problems } = this.#options;
    const gateways = [...presences.values()].flatMap(
      ({ table, subnet }) => gatewayOf(table, self, subnet) ?? [],
    );
    try {
      const { text } = await machine.connections(undefined, false);
      const lines = strayQueries(text, new Set(gateways));
      this.#hadStrays = lines.length > 0;
      if (this.#hadStrays) await machine.conntrack(lines);
      problems.resolve('connections');
    } catch (error) {
      problems.report('connections', error);
    }
  }

  /** Updates the peers of all subnets in one batch. A batch stops at its first error, so after an error each subnet is sent separately. */
  async #updatePeers(): Promise<void> {
    const { presences, machine, problems } = this.#options;
    const withDevice = [...presences.values()].filter(({ device }) => device !== undefined);
    const readPeersIfUnknown = (): ReturnType<Machine['peers']> | undefined =>
      withDevice.every(({ isKnown }) => isKnown) ? undefined : machine.peers();
    if (this.#withWrongPeers.size === 0) {
      const peersBeforeBatch = await readPeersIfUnknown();
      const [batch] = await Promise.allSettled([this.#sendPeers(withDevice, peersBeforeBatch)]);
      if (batch.status === 'fulfilled') return;
    }
    // This batch or an earlier update has failed. A subnet that has lost its device since then only has its failure cleared.
    const actualPeers = await readPeersIfUnknown();
    for (const presence of new Set([...withDevice, ...this.#withWrongPeers]))
      try {
        if (withDevice.includes(presence)) await this.#sendPeers([presence], actualPeers);
        this.#forgetFailure(presence);
      } catch (error) {
        this.#withWrongPeers.add(presence);
        problems.fail(`peers of ${presence.id}`, error);
      }
  }

  /** Writes these subnets' pending peer changes. `found` has the kernel's actual peers by device, if they had to be read. */
  async #sendPeers(
    presences: readonly Presence[],
    found: Awaited<ReturnType<Machine['peers']>> | undefined,
  ): Promise<void> {
    const { names, machine } = this.#options;
    const lines = { ip: [] as string[], bridge: [] as string[] };
    const confirmations = presences.map((presence) => {
      const device = names.vxlan(presence.id);
      const { changes, done } = presence.takePeerChanges(found?.get(device));
      addLines(lines, device, changes);
      return done;
    });
    const batches = [machine.ip(lines.ip), machine.bridge(lines.bridge)];
    // both must have ended before the peers are read again
    await Promise.allSettled(batches);
    await Promise.all(batches);
    for (const done of confirmations) done();
  }

  #forgetFailure(presence: Presence): void {
    this.#withWrongPeers.delete(presence);
    this.#options.problems.resolve(`peers of ${presence.id}`);
  }

  /** Collects the facts about this machine that determine the text of the nftables rules. */
  async #shape(): Promise<Shape> {
    const { presences, names, hasHeldDns = false } = this.#options;
    const mesh = this.#mesh(
      [...presences.values()].filter(({ table }) => table.network?.isIngress),
    );
    const { bridges, vxlans, tunnel } = names;
    const underlay = this.#underlay();
    const rulesFrames = (this.#hasBridgeRules ??= await this.#supportsBridgeRules());
    return {
      bridges,
      vxlans,
      tunnel,
      rulesFrames,
      hasHeldDns,
      hasZones: hasHeldDns && (this.#hasZones ??= await this.#canUseZones()),
      hasIpv6: [...presences.values()].some(needsIpv6Rules),
      ...(mesh !== undefined && { mesh }),
      ...(underlay !== undefined && { underlay }),
    };
  }

  /** Returns the address family and port of VXLAN packets. All networks use the same port and this node's one address. */
  #underlay(): Underlay | undefined {
    const { presences, self } = this.#options;
    for (const { table } of presences.values()) {
      const addr = table.get('node', self)?.addr;
      if (addr !== undefined && table.network !== undefined)
        return { family: isIPv6(addr) ? 'ip6' : 'ip', port: table.network.dataPort };
    }
    return undefined;
  }

  /** Returns this node's place in the routing mesh, given the ingress network's subnets, or undefined if it has no address there. */
  #mesh(subnets: readonly Presence[]): Mesh | undefined {
    const { self, names } = this.#options;
    const table = subnets[0]?.table;
    const place = table?.get('node', self)?.mesh;
    if (place?.address === undefined || table?.network === undefined) return undefined;
    let largestIndex = place.index;
    for (const { mesh } of table.all('node'))
      largestIndex = Math.max(largestIndex, mesh?.index ?? 0);
    const { overlay } = table.network;
    return {
      bridges: subnets.map(({ id }) => names.bridge(id)),
      subnets: subnets.map((one) => subnetsOf(overlay)[one.subnet]?.subnet ?? ''),
      address: place.address,
      ipv6: ipv6Of(overlay, place.address),
      sourcePorts: sourcePorts(place.index, largestIndex),
    };
  }

  #canUseZones(): Promise<boolean> {
    return this.#options.machine.nft(zoneProbe).then(
      () => true,
      () => false,
    );
  }

  async #supportsBridgeRules(): Promise<boolean> {
    const { machine, problems } = this.#options;
    try {
      await machine.nft('add table bridge natswarm');
      return true;
    } catch (error) {
      if (!/not supported/.test(String(error))) throw error;
      problems.report('clients', new Error(`${clientAddressProblem}: ${(error as Error).message}`));
      return false;
    }
  }
}

/** Reports whether a subnet is set up and has IPv6. On the ingress network, an IPv6 subnet that the engine has added also counts. */
function needsIpv6Rules({ device, table: { network }, hasIpv6 }: Presence): boolean {
  if (device === undefined || network === undefined) return false;
  return Boolean(network.overlay.ipv6 || (hasIpv6 && network.isIngress));
}

const enginePortsOwner = (networkId: string): string => `${networkId}/published`;

/** Returns the elements for the ports that the engine itself publishes on a subnet, with their owner in the ledger. */
const enginePortElements = ({ id, published }: Presence): readonly [string, Entries] => [
  enginePortsOwner(id),
  published.map((port) => [`ip published_by_engine ${port}`, ''] as const),
];

const localBridgeElement = (name: string): Entries[number] => [`ip local_bridges "${name}"`, ''];

/** Returns the elements that leave a port, such as `tcp/80`, to a program of the host. */
const closedPortElements = (key: string): Entries =>
  ['ip', 'ip6'].map((family) => [`${family} closed ${key.replace('/', ' . ')}`, '']);

const clientAddressProblem =
  'published ports show tasks the address of a node instead of the client’s';

/** Appends the commands that apply a device's peer changes: neighbor entries for `ip`, and forwarding entries for `bridge`. */
function addLines(
  { ip, bridge }: { readonly ip: string[]; readonly bridge: string[] },
  device: string,
  changes: EntryChanges,
): void {
  for (const [name, { now }] of changes) {
    const [kind, key] = name.split(' ');
    if (kind === 'neigh')
      ip.push(
        now === undefined
          ? `neigh del ${key} dev ${device}`
          : `neigh replace ${key} lladdr ${now} dev ${device} nud permanent`,
      );
    else
      bridge.push(
        now === undefined
          ? `fdb del ${key} dev ${device} self`
          : `fdb replace ${key} dev ${device} dst ${now} self`,
      );
  }
}
