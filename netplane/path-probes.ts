import { isIPv6 } from 'node:net';
import type { NodeRow } from '../domain/model/network-rows.ts';
import {
  type DataPath,
  PathHistory,
  type SilentPeers,
} from '../domain/orchestration/network/data-paths.ts';
import { sealedPort } from '../domain/orchestration/network/swarm-ports.ts';
import { blockedOutput } from '../domain/orchestration/network/tunnel-checks.ts';
import { sameData } from '../domain/common/same-data.ts';
import { shortenedInTests } from '../domain/common/test-waits.ts';
import { type Clock, tick } from '../lib/clock.ts';
import type { Echo, EchoOptions } from './links/echo.ts';
import type { Encryption } from './links/encryption.ts';
import { underlayAddress } from './links/underlay.ts';
import { isNeeded, type PlaneParts } from './presence.ts';
import type { Table } from './tables/tables.ts';
import { remoteOf } from './tables/row-settings.ts';

/*
 * Finds the nodes that this node's overlay packets do not reach. A "path" is the way to one other node: `plain` for unencrypted
 * networks, or through the WireGuard `tunnel` for encrypted ones. Each of these two kinds has one UDP socket (an `Echo`), which sends
 * probes and answers those of other nodes. `PathHistory` chooses the paths of each round, and decides when a peer counts as silent.
 */

export interface PathProbesOptions extends Pick<PlaneParts, 'self' | 'presences' | 'problems'> {
  readonly machine: Pick<PlaneParts['machine'], 'openEcho' | 'uplink'>;
  readonly encryption: Pick<Encryption, 'resetEndpoint'>;
}

const roundMs = shortenedInTests(10_000);

/** The local address and the VXLAN port of a probe socket. There is one for unencrypted networks (`plain`), and one in the tunnel. */
type Place = Pick<EchoOptions, 'local' | 'port'>;

interface Places {
  /** An address at which this node reaches itself, or '' if it sends no probes. */
  readonly selfAddress: string;
  readonly plain?: Place;
  readonly tunnel?: Place;
}

/** Returns the paths to a network's other nodes. Nodes that are down or lack a needed WireGuard key are separate problems, and omitted. */
function pathsIn(table: Table, self: string): readonly DataPath[] {
  const isEncrypted = table.network?.isEncrypted === true;
  const canTakePart = (node?: NodeRow): boolean => {
    if (node === undefined || node.isDown) return false;
    return !isEncrypted || node.wireguardKey !== undefined;
  };
  if (!canTakePart(table.get('node', self))) return [];
  const paths: DataPath[] = [];
  for (const node of table.all('node')) {
    if (node.id === self || !canTakePart(node)) continue;
    const address = remoteOf(node, isEncrypted);
    if (address) paths.push({ nodeId: node.id, isEncrypted, address });
  }
  return paths;
}

/** Probes the nodes with which this one shares a network, and answers their probes. It sends at a fixed rate. */
export class PathProbes {
  readonly #options: PathProbesOptions;
  readonly #history = new PathHistory();
  readonly #echoes = new Map<'plain' | 'tunnel', Echo & { readonly place: Place }>();
  /** The addresses whose probes are answered. */
  #peers: ReadonlySet<string> = new Set();

  constructor(options: PathProbesOptions) {
    this.#options = options;
  }

  get silent(): SilentPeers {
    return this.#history.silent;
  }

  async run(clock: Clock, scope: AbortSignal): Promise<void> {
    const { presences, self } = this.#options;
    for (; !scope.aborted; await tick(clock, roundMs, scope)) {
      const tables = new Set(Array.from(presences.values(), ({ table }) => table));
      await this.#round([...tables].filter((table) => isNeeded(table, self)));
    }
    await this.#round([]);
  }

  /**
   * Probes the paths that are due, and records the outcomes. An unanswered probe counts as a miss only if this node can reach itself.
   * A silent peer in the tunnel also has its WireGuard endpoint reset. With no tables, the round only closes the sockets.
   */
  async #round(tables: readonly Table[]): Promise<void> {
    const { self, encryption, problems } = this.#options;
    const paths = tables.flatMap((table) => pathsIn(table, self));
    const { selfAddress, ...places } = this.#placesIn(paths.length > 0 ? tables : []);
    this.#peers = new Set([selfAddress, ...paths.map(({ address }) => address)]);
    const plain = await this.#echoAt('plain', places.plain);
    const tunnel = await this.#echoAt('tunnel', places.tunnel);
    const probes = this.#history.next(paths).map(async (path) => {
      const echo = path.isEncrypted ? tunnel : plain;
      const outcome = await echo?.probe(path.address);
      if (path.isEncrypted && outcome === 'silent') await encryption.resetEndpoint(path.address);
      // `blocked` means that this node's own firewall has refused to send. In the tunnel, that is reported as this node's problem.
      const isBlocked = path.isEncrypted && outcome === 'blocked';
      const isUnanswered = outcome !== undefined && outcome !== 'responded';
      return { path, isBlocked, isMissed: isUnanswered && !isBlocked };
    });
    const results = await Promise.all(probes);
    // A miss says nothing about the peer if this node does not even reach itself.
    const hasMisses = results.some(({ isMissed }) => isMissed);
    const reachesItself = hasMisses && (await plain?.probe(selfAddress)) === 'responded';
    for (const { path, isMissed } of results) this.#history.note(path, reachesItself && isMissed);
    if (results.some(({ isBlocked }) => isBlocked))
      problems.fail('tunnel output', `It ${blockedOutput.what}. ${blockedOutput.remedy}`);
    else problems.resolve('tunnel output');
  }

  /** Returns where this node's packets leave from, and an address at which it reaches itself. */
  #placesIn(tables: readonly Table[]): Places {
    const { machine, self } = this.#options;
    const [first] = tables;
    const advertised = underlayAddress(first?.get('node', self)?.addr ?? '');
    if (advertised === undefined || first?.network === undefined) return { selfAddress: '' };
    // Behind NAT, no interface of this machine has the advertised address.
    const isBehindNat = machine.uplink(advertised) === undefined;
    const wildcard = isIPv6(advertised) ? '::' : '0.0.0.0';
    const loopback = isIPv6(advertised) ? '::1' : '127.0.0.1';
    const selfAddress = isBehindNat ? loopback : advertised;
    const plain = { local: isBehindNat ? wildcard : advertised, port: first.network.dataPort };

    const encryptedTable = tables.find(({ network }) => network?.isEncrypted);
    const thisNode = encryptedTable?.get('node', self);
    const tunnelAddress = thisNode?.wireguardKey && remoteOf(thisNode, true);
    if (!tunnelAddress) return { selfAddress, plain };
    return { selfAddress, plain, tunnel: { local: tunnelAddress, port: sealedPort } };
  }

  /** Opens, moves or closes a probe socket, so that it is at `place`. Never rejects: without a socket, no peer is reported as silent. */
  async #echoAt(kind: 'plain' | 'tunnel', place: Place | undefined): Promise<Echo | undefined> {
    const { machine, problems } = this.#options;
    const present = this.#echoes.get(kind);
    if (sameData(present?.place, place)) return present;
    present?.close();
    this.#echoes.delete(kind);
    if (place === undefined) return undefined;
    try {
      const echo = await machine.openEcho({ ...place, isPeer: (one) => this.#peers.has(one) });
      this.#echoes.set(kind, { ...echo, place });
      problems.resolve('probes');
    } catch (error) {
      problems.report('probes', error);
    }
    return this.#echoes.get(kind);
  }
}
