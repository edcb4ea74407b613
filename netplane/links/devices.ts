import { isIPv6 } from 'node:net';
import { EngineError } from '../../actors/agent/ports/executor.ts';
import type { StandInNetworks } from '../../actors/agent/ports/networks.ts';
import { subnetsOf } from '../../domain/model/network.ts';
import { ipv4Block, ipv4Number, isIn } from '../../domain/common/ipv4.ts';
import { heldDns } from '../../domain/orchestration/network/container-dns.ts';
import { sealedPort } from '../../domain/orchestration/network/swarm-ports.ts';
import { Rounds } from '../../lib/async.ts';
import type { Encryption } from './encryption.ts';
import { isLocalBridge } from './names.ts';
import {
  type LocalOverlay,
  type ObservedNetworks,
  overlayOf,
  type OverlayStep,
  planOverlay,
} from './overlay.ts';
import type { DnsListener, Firewall, Opening, PortMtu } from '../ports.ts';
import { checkIpv6 } from './ipv6.ts';
import { containerMtu, portsToResize } from './mtu.ts';
import { isNeeded, type PlaneParts, type Presence } from '../presence.ts';
import { todoFor } from '../problems.ts';
import { routingMarks, ruleLines } from './routing.ts';
import { underlayAddress } from './underlay.ts';

/** What `Devices` needs. `networks` manages the "stand-ins": the engine's local bridge networks that implement swarm networks. */
export interface DevicesOptions extends PlaneParts {
  readonly networks: StandInNetworks;
  readonly dns: DnsListener;
  readonly encryption: Pick<Encryption, 'update' | 'forget' | 'isInUse'>;
  readonly presences: Map<string, Presence>;
  /** Called when the last container has left an unused network and the engine has removed it. */
  readonly onGone: (presence: Presence) => void;
}

/** Returns natswarm's "openings": its accept rules in the engine's firewall, each written `KIND BRIDGE`. */
const openingsIn = ({ open = new Set(), openInIpv6 = new Set() }: Firewall): readonly Opening[] => [
  ...open,
  ...openInIpv6,
];
const bridgeOf = (opening: Opening): string => opening.split(' ')[1] ?? '';

/** Converts an error for the task's status, adding a remedy if one is known, because the task's users cannot read the node's log. */
function problemOf(error: Error): EngineError {
  const todo = todoFor(error.message);
  const text = todo === undefined ? error.message : `${error.message} (${todo})`;
  return new EngineError(text, error instanceof EngineError && error.retryable);
}

/**
 * Reconciles the engine's networks, the VXLAN devices between nodes and the engine's firewall. Each run creates what is missing and
 * removes what is unneeded. A `Presence` is one subnet of a cluster network on this machine.
 */
export class Devices {
  readonly #options: DevicesOptions;
  readonly #rounds: Rounds<boolean>;
  /** True until the first run has succeeded. Until then, an earlier daemon may have left networks, devices or rules behind. */
  #isFirst = true;
  /** Whether other programs may have changed the firewall. */
  #isUnverified = false;
  /** Whether the engine may have published another port. */
  #expectsPorts = false;
  #hasLeft = false;
  /** Whether the last run could not give containers their network's MTU. */
  hasWrongMtus = false;
  /** The bridges of the engine's local networks, as of the last run. */
  localBridges: readonly string[] = [];

  constructor(options: DevicesOptions) {
    this.#options = options;
    const { problems } = options;
    this.#rounds = new Rounds(() => problems.guard('devices', this.#repair()));
  }

  /** Runs a reconciliation, and resolves with whether all necessary networks are ready. */
  repair(): Promise<boolean> {
    return this.#rounds.next();
  }

  /** Runs a reconciliation like `repair`, and also verifies what other programs may have changed. */
  check(): Promise<boolean> {
    this.#isUnverified = true;
    return this.#rounds.next();
  }

  /** Prepares the bridge for containers that have started. It runs a full reconciliation only if necessary. */
  async admit(presence: Presence, mayHavePorts: boolean): Promise<void> {
    this.#expectsPorts ||= mayHavePorts;
    if (mayHavePorts || !(await this.hairpin(presence))) await this.repair();
  }

  /** Lets the bridge's new containers reach themselves by a virtual IP. Resolves with false if that needs a full reconciliation. */
  hairpin({ id, mtu }: Presence): Promise<boolean> {
    const { machine, names } = this.#options;
    return machine.hairpin({ bridge: names.bridge(id), vxlan: names.vxlan(id), mtu });
  }

  /** Removes all networks, devices and firewall openings when the node leaves the swarm. Rejects with the first error. */
  async removeAll(): Promise<void> {
    const { presences, names, machine, networks, dns, encryption } = this.#options;
    this.#hasLeft = true;
    await this.#rounds.next();
    for (const presence of presences.values())
      if (presence.dns !== undefined) await dns.close(presence.dns);
    presences.clear();
    for (const { id } of await networks.list()) await networks.remove(id, true);
    await encryption.forget();
    const devices = [...(await machine.links()).keys()].filter((name) => names.isVxlan(name));
    await machine.ip(devices.map((name) => `link del dev ${name}`));
    await machine.ip(ruleLines((await machine.routing()).rules, false));
    for (const opening of openingsIn(await machine.firewall(true)))
      if (names.isBridge(bridgeOf(opening))) await machine.close(opening);
    if (this.#options.hasHeldDns) await machine.ip([`route flush table local ${heldDns.address}`]);
    await machine.withdraw({ bridges: names.bridges, tunnel: names.tunnel, hasHeldDns: true });
  }

  /**
   * Runs one reconciliation, and resolves with whether every subnet has its VXLAN device. The steps, in order:
   * - Inspect the machine, and remove unneeded networks.
   * - Update the routing rules and the WireGuard tunnel.
   * - Create what each network lacks.
   * - Inspect again if something has changed, and adapt the machine's other firewalls if necessary.
   * - Record the result in each presence.
   */
  async #repair(): Promise<boolean> {
    if (this.#hasLeft) return true;
    const { presences, problems, encryption, machine } = this.#options;
    // There is nothing to set up, and the first run has already removed any leftovers.
    if (presences.size === 0 && !this.#isFirst && !encryption.isInUse) return true;
    // This run works on a snapshot of the presences. Later changes start another run.
    let current = [...presences.values()];
    try {
      const isUnverified = this.#isUnverified;
      this.#isUnverified = false;
      let found = await this.#inspect(current, isUnverified);
      const hasRemoved = await this.#removeUnneeded(found);
      current = current.filter((presence) => presences.get(presence.id) === presence);
      if (found.routing !== undefined)
        await machine.ip(ruleLines(found.routing.rules, current.length > 0));
      // This is the reason why encrypted networks cannot use the WireGuard tunnel, or undefined if they can.
      const tunnelError = await encryption.update();
      const linksBefore = found.links;
      const hasCreated = await this.#makeMissing(current, found, tunnelError);
      const isUsed = current.length > 0 || encryption.isInUse;
      // the first run is at the join, so that no task waits for the rules that all networks share
      const needsRules = this.#isFirst || (isUsed && (hasCreated || isUnverified));
      [found] = await Promise.all([
        hasRemoved || hasCreated ? this.#reinspect() : found,
        needsRules && this.#acceptPackets(),
      ]);
      await this.#recordResult(current, found, linksBefore);
      this.#isFirst = false;
      problems.resolve('devices');
    } catch (error) {
      problems.fail('devices', error);
      return false;
    }
    return current.every(({ device }) => device !== undefined);
  }

  /** Adapts the machine's other firewalls. Networks are set up even if that fails. */
  async #acceptPackets(): Promise<void> {
    const { machine, names, problems, hasHeldDns = false } = this.#options;
    try {
      // Unlike an address on a device, a route is never taken for this machine's own address.
      if (hasHeldDns)
        await machine.ip([`route replace local ${heldDns.address} dev lo proto kernel`]);
      await machine.acceptPackets({ bridges: names.bridges, tunnel: names.tunnel, hasHeldDns });
      problems.resolve('firewall');
    } catch (error) {
      problems.report('firewall', error);
    }
  }

  /** Inspects the machine. The engine is contacted only if necessary: a started container changes only devices. */
  async #inspect(current: readonly Presence[], isUnverified: boolean): Promise<ObservedNetworks> {
    const { machine, names, self } = this.#options;
    const expectsPorts = this.#expectsPorts;
    this.#expectsPorts = false;
    const links = await machine.links();
    this.localBridges = [...links.keys()].filter(isLocalBridge);
    // A subnet is settled if the engine has created its network (which gives it a name), its bridge exists, and it is still needed.
    const isSettled = ({ id, table, name }: Presence): boolean =>
      name !== '' && links.has(names.bridge(id)) && isNeeded(table, self);
    const needsFullInspection = this.#isFirst || !current.every(isSettled);
    const [networks, firewall, routing] = await Promise.all([
      needsFullInspection ? this.#listEngineNetworks() : undefined,
      needsFullInspection || isUnverified || expectsPorts
        ? machine.firewall(this.#opensIpv6)
        : undefined,
      needsFullInspection || isUnverified ? machine.routing() : undefined,
    ]);
    this.#notePublished(firewall);
    return { links, networks, firewall, routing };
  }

  /** Rereads the devices and the engine's networks after a run has changed them. The run's result depends on nothing else. */
  async #reinspect(): Promise<ObservedNetworks> {
    const [links, networks] = await Promise.all([
      this.#options.machine.links(),
      this.#listEngineNetworks(),
    ]);
    return { links, networks, firewall: undefined, routing: undefined };
  }

  /** Reports whether IPv6 rules are needed in the engine's firewall. */
  get #opensIpv6(): boolean {
    return [...this.#options.presences.values()].some(({ table: { network } }) => {
      // Only the ingress network, and networks with several subnets (`more`), need packets to be forwarded to their bridges.
      const { ipv6, more } = network?.overlay ?? {};
      return ipv6 !== undefined && (more !== undefined || network?.isIngress === true);
    });
  }

  /** Notes the ports that the engine publishes, which change with containers. */
  #notePublished(firewall: Firewall | undefined): void {
    if (firewall === undefined) return;
    for (const presence of this.#options.presences.values()) {
      const overlay = presence.table.network?.overlay;
      const range = ipv4Block((overlay && subnetsOf(overlay)[presence.subnet]?.subnet) ?? '');
      presence.published = firewall.published.filter(
        (port) => range && isIn(range, ipv4Number(port.split(' ')[0] ?? '') ?? -1),
      );
    }
  }

  async #listEngineNetworks(): Promise<ObservedNetworks['networks']> {
    const { networks, problems } = this.#options;
    try {
      const found = await networks.list();
      problems.resolve('engine');
      return found;
    } catch (error) {
      problems.report('engine', error);
      return undefined;
    }
  }

  /**
   * Removes unneeded networks, with their leftover devices and firewall openings. Resolves with whether a network or
   * device was removed.
   */
  async #removeUnneeded({ links, networks, firewall }: ObservedNetworks): Promise<boolean> {
    if (networks === undefined) return false;
    const { presences, names, machine, hadNetworks } = this.#options;
    const known = new Set([...presences.keys(), ...networks.map(({ id }) => id)]);
    const remaining: string[] = [];
    for (const id of known) if (!(await this.#removeIfUnneeded(id))) remaining.push(id);
    // No earlier daemon has had networks since the boot, so no devices or firewall rules can be left over.
    if (this.#isFirst && !hadNetworks) return remaining.length < known.size;
    const devices = new Set(remaining.flatMap((id) => [names.bridge(id), names.vxlan(id)]));
    const strays = [...links.keys()].filter((name) => names.isVxlan(name) && !devices.has(name));
    if (strays.length > 0) await machine.ip(strays.map((name) => `link del dev ${name}`));
    for (const opening of firewall === undefined ? [] : openingsIn(firewall)) {
      const bridge = bridgeOf(opening);
      if (names.isBridge(bridge) && !devices.has(bridge)) await machine.close(opening);
    }
    return remaining.length < known.size || strays.length > 0;
  }

  /** Has the engine remove a network if it is unneeded and has no containers. Resolves with whether it was removed. */
  async #removeIfUnneeded(id: string): Promise<boolean> {
    const { presences, self, networks, dns, problems, onGone } = this.#options;
    const presence = presences.get(id);
    if (presence !== undefined) {
      if (isNeeded(presence.table, self)) return false;
      // Mark the network as incomplete, so that a new task waits for the next run instead of joining a network that is being removed.
      presence.device = undefined;
    }
    try {
      if (!(await networks.remove(id, false))) return false;
    } catch (error) {
      problems.report(id, error);
      return false;
    }
    problems.resolve(id);
    problems.resolve(`tunnel of ${id}`);
    if (presence === undefined) return true;
    if (presence.dns !== undefined) await dns.close(presence.dns);
    presence.dns = undefined;
    // a new task may need it meanwhile: then it is created again
    if (!isNeeded(presence.table, self)) onGone(presence);
    return true;
  }

  /**
   * Creates what each network lacks. Resolves with whether more than bridge ports was changed.
   * @param tunnelError why encrypted networks are not possible
   */
  async #makeMissing(
    current: readonly Presence[],
    found: ObservedNetworks,
    tunnelError: string | undefined,
  ): Promise<boolean> {
    const { machine } = this.#options;
    const overlays = this.#overlays(current, found);
    // Resize first, because it takes long with many containers, and traffic pauses while devices are replaced.
    await this.#resize(overlays.flatMap(([, overlay]) => portsToResize(overlay, found.links)));
    let hasChanged = false;
    for (const [presence, overlay] of overlays) {
      const steps = planOverlay(overlay, found);
      const { isEncrypted } = presence.table.network ?? {};
      // `unsealed` says why an encrypted network has no tunnel. Its steps still run, because a VXLAN device that sends unencrypted
      // packets must be replaced even then. The firewall drops the network's packets until the tunnel exists.
      presence.unsealed =
        isEncrypted && tunnelError ? new EngineError(tunnelError, true) : undefined;
      presence.problem = undefined;
      hasChanged ||= steps.some((step) => step.do !== 'ports');
      if (steps.length === 0) continue;
      try {
        await machine.filterBridges();
        for (const step of steps) await this.#applyStep(step);
      } catch (error) {
        // the remaining steps must be planned again
        this.#isUnverified = true;
        presence.problem = problemOf(error as Error);
      }
    }
    return hasChanged;
  }

  /** Sets the MTU of containers' ports. A failure is only reported, so that networks are still set up. */
  async #resize(ports: readonly PortMtu[]): Promise<void> {
    const { machine, problems } = this.#options;
    const resized = machine.resize(ports).then(() => true);
    this.hasWrongMtus = !(await problems.guard('MTU', resized));
    if (!this.hasWrongMtus) problems.resolve('MTU');
  }

  async #applyStep(step: OverlayStep): Promise<void> {
    const { machine, networks } = this.#options;
    switch (step.do) {
      case 'create':
        if (step.network.ipv6 !== undefined) checkIpv6(step.network, await machine.routes('ipv6'));
        return networks.create(step.network);
      case 'remove':
        if (await networks.remove(step.network.id, false)) return;
        throw new EngineError(
          `the bridge of ${step.network.name} was changed, but containers use it`,
          false,
        );
      case 'ip':
      case 'ports':
        return machine.ip(step.lines);
      case 'loopback':
        return machine.routeLoopback(step.bridge);
      case 'loosen':
        return machine.loosen(step.bridge);
      case 'adopt':
        return this.#adopt(step.subnet);
      case 'open':
        return machine.open(step.opening);
    }
  }

  /** Marks the subnet's existing connections as begun by containers, so that their replies are still routed to the bridge. */
  async #adopt(subnet: string): Promise<void> {
    const { machine, problems } = this.#options;
    const { byContainer } = routingMarks;
    try {
      await machine.conntrack([`-U -s ${subnet} -m ${byContainer}/${byContainer}`]);
    } catch (error) {
      // these connections break, but the network works
      problems.report('connections', error);
    }
  }

  /** Records a run's result in each presence, reports its problems, and starts its name server. */
  async #recordResult(
    current: readonly Presence[],
    found: ObservedNetworks,
    linksBefore: ObservedNetworks['links'],
  ): Promise<void> {
    const { problems } = this.#options;
    for (const [presence, overlay] of this.#overlays(current, found)) {
      const { id, bridge, vxlan, gateway, local = '' } = overlay;
      const device = found.links.get(vxlan);
      const isHere = presence.problem === undefined && device?.bridge === bridge;
      presence.device = isHere ? device?.index : undefined;
      if (!linksBefore.has(vxlan)) presence.noteCreated();
      presence.isSealed = device?.vxlan && device.vxlan.port === sealedPort;
      presence.mtu = overlay.mtu;
      presence.isOverIpv6 = isIPv6(local);
      const standIn = found.networks?.find((network) => network.id === id);
      presence.name = standIn?.name ?? presence.name;
      presence.hasIpv6 ||= standIn?.ipv6 !== undefined;
      presence.problem ??= isHere
        ? undefined
        : new EngineError('the engine is not responding', true);
      if (presence.problem) problems.fail(id, presence.problem);
      else problems.resolve(id);
      this.#noteTunnel(presence);
      if (isHere) await this.#startDns(presence, gateway);
    }
  }

  /**
   * Reports why an encrypted network has no tunnel. It is a failure only if this node has a WireGuard key; lacking one
   * is a separate problem.
   */
  #noteTunnel({ id, table, unsealed }: Presence): void {
    const { problems, self } = this.#options;
    if (unsealed === undefined) problems.resolve(`tunnel of ${id}`);
    else if (table.get('node', self)?.wireguardKey) problems.fail(`tunnel of ${id}`, unsealed);
    else problems.report(`tunnel of ${id}`, unsealed);
  }

  /** Starts the name server at the gateway. Containers also run without it. */
  async #startDns(presence: Presence, gateway: string): Promise<void> {
    const { dns, problems } = this.#options;
    if (presence.dns === gateway) return;
    try {
      if (presence.dns !== undefined) await dns.close(presence.dns);
      presence.dns = undefined;
      await dns.listen(gateway);
      presence.dns = gateway;
      problems.resolve(`names at ${gateway}`);
    } catch (error) {
      problems.report(`names at ${gateway}`, error);
    }
  }

  /** Pairs each presence with its desired local setup. It omits those whose network or gateway is not known yet. */
  #overlays(
    current: readonly Presence[],
    { links }: ObservedNetworks,
  ): readonly (readonly [Presence, LocalOverlay])[] {
    const { self, names, machine } = this.#options;
    return current.flatMap((presence) => {
      const { table } = presence;
      const { network } = table;
      if (network === undefined) return [];
      const addr = underlayAddress(table.get('node', self)?.addr ?? '') ?? '';
      const uplinkName = machine.uplink(addr);
      const isOverIpv6 = isIPv6(addr) && !network.isEncrypted;
      const hasIpv6 = presence.hasIpv6 || network.overlay.ipv6 !== undefined;
      const mtu = containerMtu(network, links.get(uplinkName ?? ''), { hasIpv6, isOverIpv6 });
      // If no local interface has the advertised address, as behind NAT, the routes select the source address of VXLAN packets.
      const wildcardAddress = isOverIpv6 ? '::' : undefined;
      const overlay = overlayOf(
        presence,
        self,
        names,
        mtu,
        uplinkName === undefined ? wildcardAddress : addr,
      );
      return overlay === undefined ? [] : [[presence, overlay] as const];
    });
  }
}
