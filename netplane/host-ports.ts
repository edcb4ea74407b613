import { isIPv4 } from 'node:net';
import { heldDns } from '../domain/orchestration/network/container-dns.ts';
import { limits } from '../domain/common/limits.ts';
import {
  type HeldPort,
  type MeshPort,
  meshPortsOf,
  newlyExposedPorts,
} from '../domain/orchestration/network/host-listeners.ts';
import { sameData } from '../domain/common/same-data.ts';
import type { Listener, Machine } from './ports.ts';
import type { PlaneParts } from './presence.ts';
import type { Table, TableStore } from './tables/tables.ts';

/** Stores the ports that this node publishes. The list outlives a reboot, after which other programs start listening before natswarm. */
export interface PublishedPorts {
  /** Returns the stored ports, or undefined if an earlier version ran here, which published all ports. */
  read(): readonly MeshPort[] | undefined;
  write(ports: readonly MeshPort[]): void;
}

/** What `HostPorts` needs. In a `MeshPort`, `key` is the protocol and port, such as `tcp/80`, and `bind` says where it is published. */
export interface HostPortsOptions extends Pick<PlaneParts, 'presences' | 'problems'> {
  readonly machine: Pick<Machine, 'listeners' | 'uplink'>;
  readonly tables: Pick<TableStore, 'all'>;
  readonly published: PublishedPorts;
}

const socketLine =
  /^(tcp|udp|sctp)\s+\S+\s+\d+\s+\d+\s+(\S+):(\d+)\s+\S+(?: +users:\(\("([^"]*))?/gm;

/** Parses the listening sockets in the output of `ss`. */
export const listenersIn = (text: string): readonly Listener[] =>
  Array.from(text.matchAll(socketLine), ([, protocol, address = '', port, program = '']) => ({
    key: `${protocol}/${port}`,
    address: address.replace(/%.*|[[\]]/g, '').replace(/^::ffff:(?=.*\.)/, ''),
    program,
  }));

/** Publishes a port of the routing mesh only when no program of this machine listens on it. From then on it stays published. */
export class HostPorts {
  readonly #options: HostPortsOptions;
  #published: readonly MeshPort[] | undefined;
  /** The ports, such as `tcp/80`, that the last review did not publish because a program of the host listens on them ("holds" them). */
  #held: readonly string[] = [];

  constructor(options: HostPortsOptions) {
    this.#options = options;
    this.#published = options.published.read();
  }

  get held(): readonly string[] {
    return this.#held.slice(0, limits.descriptionListMax);
  }

  /** Returns the ports that must not be published yet: those that a host program listens on, and those added since the last review. */
  closed(): readonly string[] {
    const { guarded } = this.#wanted();
    return newlyExposedPorts(guarded, this.#published ?? guarded).map(({ key }) => key);
  }

  /** Looks for host programs on the ports that are not published yet, and stores all other ports as published. Never rejects. */
  async review(): Promise<void> {
    const { problems, published } = this.#options;
    if (this.#ingress === undefined) return;
    const { all, guarded } = this.#wanted();
    try {
      const held = await this.#listenersOn(
        newlyExposedPorts(guarded, this.#published ?? guarded),
        false,
      );
      this.#held = held.map(({ key }) => key);
      const before = this.#published;
      this.#published = all.filter(({ key }) => !this.#held.includes(key));
      if (!sameData(before, this.#published)) published.write(this.#published);
      problems.resolve('ports');
    } catch (error) {
      problems.report('ports', error);
    }
  }

  /** Returns those of these ports on which a host program listens. Finding the programs' names is slow, so it is done only if needed. */
  async heldPorts(ports: readonly MeshPort[]): Promise<readonly HeldPort[]> {
    const held = await this.#listenersOn(ports, false);
    return held.length === 0 ? held : this.#listenersOn(ports, true);
  }

  get #ingress(): Table | undefined {
    return [...this.#options.tables.all()].find(
      (one) => one.network?.isIngress && !one.isForgotten,
    );
  }

  /** Returns all ports of the routing mesh, and the `guarded` ones, whose services may not take a port over from a host program. */
  #wanted(): Readonly<Record<'all' | 'guarded', readonly MeshPort[]>> {
    const services = [...(this.#ingress?.all('service') ?? [])];
    const guarded = services.filter(({ takesOver }) => !takesOver).flatMap(meshPortsOf);
    return { all: services.flatMap(meshPortsOf), guarded };
  }

  async #listenersOn(
    ports: readonly MeshPort[],
    withPrograms: boolean,
  ): Promise<readonly HeldPort[]> {
    if (ports.length === 0) return [];
    const binds = new Map(ports.map(({ key, bind }) => [key, bind]));
    const held = new Map<string, HeldPort>();
    for (const { key, address, program } of await this.#options.machine.listeners(withPrograms)) {
      const bind = binds.get(key);
      if (bind !== undefined && this.#wouldTake(bind, address)) held.set(key, { key, program });
    }
    return [...held.values()];
  }

  /**
   * Reports whether a port published at `bind` would take the connections of a program that listens at `address`. Connections to
   * natswarm's DNS addresses, such as the networks' gateways, and to ::1 are never taken.
   */
  #wouldTake(bind: string, address: string): boolean {
    const { machine, presences } = this.#options;
    if (address === heldDns.address) return false;
    if (address === '*' || address === '0.0.0.0') return true;
    // `bind` is '' for all addresses, or else an address or the name of an interface.
    const coversAddress = bind === '' || bind === address || bind === machine.uplink(address);
    if (isIPv4(address))
      return coversAddress && ![...presences.values()].some(({ dns }) => dns === address);
    const hasIpv6 = this.#ingress?.network?.overlay.ipv6 !== undefined && !isIPv4(bind);
    return hasIpv6 && (address === '::' || (coversAddress && address !== '::1'));
  }
}
