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

/**
 * What `Traffic` needs. A `Presence` is one subnet of a network on this machine. Its "peers" are the neighbor and forwarding entries of
 * its VXLAN device. "Elements" are the contents of natswarm's nftables sets and maps. `sleepers` notices clients of services at scale zero.
 */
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
    const ofPeers = new Map<string, Entries>();
    const ofElements = new Map<string, Entries>();
    for (const key of keys) {
      const settings = settingsOf(table, key, self, subnet);
      ofPeers.set(key, settings.peers);
      ofElements.set(`${id}/${key}`, settings.elements);
      if (settings.elements.some(([, value]) => isHeldVerdict(value))) sleepers.watch();
    }
    peers.set(ofPeers);
    this.#rules.elements.set(ofElements);
  }

  /** Drops the nftables elements of a subnet that was removed from this machine. The next update deletes them from the kernel. */
  erase(presence: Presence): void {
    const { id, table } = presence;
    this.#forgetFailure(presence);
    const keys = table.whole().put.map(rowKey);
    const owners = [...keys.map((key) => `${id}/${key}`), publishedIn(id)];
    this.#rules.elements.set(new Map(owners.map((owner) => [owner, []])));
  }

  /** Writes the wanted settings to the kernel. Resolves with whether that succeeded for the rules, and for the peers of these subnets. */
  async direct(presences: Iterable<Presence> = []): Promise<boolean> {
    const isDone = await this.#rounds.next();
    return isDone && [...presences].every((one) => !this.#withWrongPeers.has(one));
  }

  /** Ends connections to these tasks after the next change of the rules. */
  cut({ dead, leaving }: Pick<Touched, 'dead' | 'leaving'>, overlay?: OverlayConfig): void {
    const withIpv6 = (address: string): readonly string[] => [
      address,
      ...(overlay === undefined ? [] : [ipv6Of(overlay, address) ?? []].flat()),
    ];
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
    this.#rules.elements.set(new Map([...presences.values()].map(publishedBy)));
    const bridges = [...presences.keys()].map((id) => names.bridge(id));
    this.#rules.elements.set(new Map([['bridges', bridges.flatMap(bridgeElements)]]));
    this.#rules.elements.set(new Map([['local bridges', localBridges().map(localBridge)]]));
    const shape = await this.#shape();
    // Nothing may be awaited between this line and the update. Otherwise a newer table could add a port that `closed` lacks.
    this.#rules.elements.set(new Map([['closed', hostPorts.closed().flatMap(closedPort)]]));
    const wasLoaded = this.#rules.isLoaded;
    const udpPorts = await this.#rules.update(shape);
    if (!wasLoaded && shape.hasHeldDns && !shape.hasZones) await this.#cutStrayQueries();
    return udpPorts;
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
    const ready = [...presences.values()].filter(({ device }) => device !== undefined);
    const read = () => (ready.every(({ isKnown }) => isKnown) ? undefined : machine.peers());
    if (this.#withWrongPeers.size === 0) {
      const present = await read();
      const [all] = await Promise.allSettled([this.#sendPeers(ready, present)]);
      if (all.status === 'fulfilled') return;
    }
    const found = await read();
    for (const presence of new Set([...ready, ...this.#withWrongPeers]))
      try {
        if (ready.includes(presence)) await this.#sendPeers([presence], found);
        this.#forgetFailure(presence);
      } catch (error) {
        this.#withWrongPeers.add(presence);
        problems.fail(`peers of ${presence.id}`, error);
      }
  }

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
      hasIpv6: [...presences.values()].some(
        ({ device, table: { network }, hasIpv6 }) =>
          device !== undefined && (network?.overlay.ipv6 || (hasIpv6 && network?.isIngress)),
      ),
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
    const own = table?.get('node', self)?.mesh;
    if (own?.address === undefined || table?.network === undefined) return undefined;
    let largest = own.index;
    for (const { mesh } of table.all('node')) largest = Math.max(largest, mesh?.index ?? 0);
    const { overlay } = table.network;
    return {
      bridges: subnets.map(({ id }) => names.bridge(id)),
      subnets: subnets.map((one) => subnetsOf(overlay)[one.subnet]?.subnet ?? ''),
      address: own.address,
      ipv6: ipv6Of(overlay, own.address),
      sourcePorts: sourcePorts(own.index, largest),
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

const publishedIn = (networkId: string): string => `${networkId}/published`;
const publishedBy = ({ id, published }: Presence): readonly [string, Entries] => [
  publishedIn(id),
  published.map((port) => [`ip published_by_engine ${port}`, ''] as const),
];

const localBridge = (name: string): Entries[number] => [`ip local_bridges "${name}"`, ''];

const closedPort = (key: string): Entries =>
  ['ip', 'ip6'].map((family) => [`${family} closed ${key.replace('/', ' . ')}`, '']);

const clientAddressProblem =
  'published ports show tasks the address of a node instead of the client’s';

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
