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

export interface PathProbesOptions extends Pick<PlaneParts, 'self' | 'presences' | 'problems'> {
  readonly machine: Pick<PlaneParts['machine'], 'openEcho' | 'uplink'>;
  readonly encryption: Pick<Encryption, 'resetEndpoint'>;
}

const roundMs = shortenedInTests(10_000);

/** The local address and the VXLAN port of a probe socket. There is one for unencrypted networks (`plain`), and one in the tunnel. */
type Place = Pick<EchoOptions, 'local' | 'port'>;

/** Returns the paths to a network's other nodes. Nodes that are down or lack a needed WireGuard key are separate problems, and omitted. */
function pathsIn(table: Table, self: string): readonly DataPath[] {
  const isEncrypted = table.network?.isEncrypted === true;
  const isAble = (node?: NodeRow): boolean =>
    node !== undefined && !node.isDown && (!isEncrypted || node.wireguardKey !== undefined);
  if (!isAble(table.get('node', self))) return [];
  return [...table.all('node')].flatMap((node) => {
    const address = node.id !== self && isAble(node) && remoteOf(node, isEncrypted);
    return address ? { nodeId: node.id, isEncrypted, address } : [];
  });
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
    const { own: selfAddress, ...places } = this.#placesIn(paths.length > 0 ? tables : []);
    this.#peers = new Set([selfAddress, ...paths.map(({ address }) => address)]);
    const plain = await this.#echoAt('plain', places.plain);
    const tunnel = await this.#echoAt('tunnel', places.tunnel);
    const probes = this.#history.next(paths).map(async (path) => {
      const outcome = await (path.isEncrypted ? tunnel : plain)?.probe(path.address);
      if (path.isEncrypted && outcome === 'silent') await encryption.resetEndpoint(path.address);
      // `blocked` means that this node's own firewall has refused to send. In the tunnel, that is reported as this node's problem.
      const isBlocked = path.isEncrypted && outcome === 'blocked';
      return { path, isBlocked, isMissed: !isBlocked && (outcome ?? 'responded') !== 'responded' };
    });
    const results = await Promise.all(probes);
    // silence proves nothing while this node does not even reach itself
    const reachesItself =
      results.some(({ isMissed }) => isMissed) && (await plain?.probe(selfAddress)) === 'responded';
    for (const { path, isMissed } of results) this.#history.note(path, reachesItself && isMissed);
    if (results.some(({ isBlocked }) => isBlocked))
      problems.fail('tunnel output', `It ${blockedOutput.what}. ${blockedOutput.remedy}`);
    else problems.resolve('tunnel output');
  }

  /** Returns where this node's packets leave from, and an address at which it reaches itself. */
  #placesIn(tables: readonly Table[]): { own: string; plain?: Place; tunnel?: Place } {
    const { machine, self } = this.#options;
    const [first] = tables;
    const addr = underlayAddress(first?.get('node', self)?.addr ?? '');
    if (addr === undefined || first?.network === undefined) return { own: '' };
    // behind NAT, the advertised address is not on this machine
    const [any, loopback] = isIPv6(addr) ? ['::', '::1'] : ['0.0.0.0', '127.0.0.1'];
    const [local, own] = machine.uplink(addr) === undefined ? [any, loopback] : [addr, addr];
    const node = tables.find(({ network }) => network?.isEncrypted)?.get('node', self);
    const inTunnel = node?.wireguardKey && remoteOf(node, true);
    return {
      own,
      plain: { local, port: first.network.dataPort },
      ...(inTunnel && { tunnel: { local: inTunnel, port: sealedPort } }),
    };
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
