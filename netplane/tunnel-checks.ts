import { setTimeout as sleep } from 'node:timers/promises';
import { limits } from '../domain/common/limits.ts';
import type { TrafficMode, TunnelReport } from '../domain/model/tunnel.ts';
import type { Devices } from './links/devices.ts';
import type { Encryption } from './links/encryption.ts';
import type { ProbeOutcome } from './links/tunnel-probe.ts';
import { tunnelAddress } from './links/wireguard.ts';
import { isNeeded, isSwitching, type PlaneParts } from './presence.ts';
import type { TableStore } from './tables/tables.ts';
import type { Traffic } from './traffic.ts';

/* The node's side of switching the swarm's traffic encryption: it probes the WireGuard tunnel, and reports which mode it is in. */

export interface TunnelParts extends Pick<PlaneParts, 'self' | 'machine' | 'presences'> {
  readonly tables: Pick<TableStore, 'all' | 'nodes'>;
  readonly encryption: Pick<Encryption, 'hold' | 'error'>;
  readonly devices: Pick<Devices, 'check' | 'repair' | 'hasWrongMtus'>;
  readonly traffic: Pick<Traffic, 'direct'>;
}

/** The pause while a node that has just joined is missing from the table, ms. */
const rowPauseMs = 100;
/** If two peers begin a handshake at the same time, both fail and wait 5 s. So one of each pair starts later, by so many ms. */
const staggerMs = 700;

/** Opens the tunnel to all nodes, and probes these peers until they respond or the time is up. */
export async function probePeers(
  { self, machine, tables, encryption, devices }: TunnelParts,
  peerIds: readonly string[],
): Promise<TunnelReport> {
  const deadline = performance.now() + limits.tunnelProbeMs;
  // Resolves with undefined once the deadline has passed, which also ends the repetitions of `probe`.
  const awaitTunnelAddress = async (id: string): Promise<string | undefined> => {
    for (; performance.now() < deadline; await sleep(rowPauseMs)) {
      const mesh = tables.nodes()?.get('node', id)?.mesh;
      if (mesh !== undefined) return tunnelAddress(mesh.index);
    }
    return undefined;
  };
  const probe = async (id: string): Promise<ProbeOutcome> => {
    const address = await awaitTunnelAddress(id);
    if (address === undefined) return 'silent';
    const outcome = await machine.probeTunnel(address);
    return outcome === 'silent' ? probe(id) : outcome;
  };
  if ((await awaitTunnelAddress(self)) === undefined)
    return { error: 'it has not received the list of nodes', unreachable: [] };
  // `hold` makes the following check open the tunnel to all nodes for a while, even if the swarm is not encrypted yet.
  encryption.hold();
  await devices.check();
  if (encryption.error !== undefined) return { error: encryption.error, unreachable: [] };
  const probeStaggered = (id: string): Promise<ProbeOutcome> => {
    const delayMs = id < self ? staggerMs : 0;
    return sleep(delayMs).then(() => probe(id));
  };
  const results = await Promise.all(peerIds.map(probeStaggered));
  return {
    unreachable: peerIds.filter((_, i) => results[i] !== 'responded'),
    ...(results.includes('blocked') && { isOutputBlocked: true }),
  };
}

/** Resolves with the mode that the machine's devices are in. Each network's table arrives on its own, so they may disagree. */
export async function observeMode(parts: TunnelParts): Promise<TrafficMode> {
  const { self, tables, presences, encryption, devices, traffic } = parts;
  // Each table says whether traffic should be encrypted. They are read first, because the steps below may miss a table that arrives
  // meanwhile.
  const encryptionFlags = [...tables.all()]
    .filter(({ isForgotten }) => !isForgotten)
    .map((table) => table.get('node', self)?.encryptsTraffic === true);
  await devices.repair();
  const areRulesApplied = await traffic.direct(presences.values());
  const hasOldDevice = [...presences.values()].some(
    (presence) => isNeeded(presence.table, self) && isSwitching(presence),
  );
  if (!areRulesApplied || hasOldDevice || devices.hasWrongMtus) return 'switching';
  if (!encryptionFlags.includes(true)) return 'unencrypted';
  const doTablesDisagree = encryptionFlags.includes(false);
  return doTablesDisagree || encryption.error !== undefined ? 'switching' : 'encrypted';
}
