/** Closes a proxy's connections to dead hosts. Traefik would wait minutes for an unplugged host, and has no setting for that. */
import { probePort } from '../../domain/orchestration/network/swarm-ports.ts';
import { type Dial, dialerIn, type HostPort } from '../task-network.ts';
import { placeOf, reasonOf } from './site-probe.ts';
import { runIn } from './run-in.ts';

/** A host counts as lost after both probes time out. Together they outlast the default grace period of its tasks. */
const timeoutMs = { kernel: 8_000, application: 8_000 } as const;

/** Returns the `ADDRESS:PORT` of the peers that a proxy has connected to. */
export async function peersIn(namespace: string): Promise<ReadonlySet<string>> {
  // Connections on local port 80 or 443 come from clients. The others lead to backends.
  const filter = ['state', 'established', '( sport != :80 and sport != :443 )'];
  const listing = await runIn(namespace, ['ss', '-Hnt4', ...filter]);
  return new Set(listing.match(/(?<![\d.])[\d.]+:\d+(?= *$)/gm));
}

/**
 * Reports whether a backend's host is alive. It first tries a closed port, which a kernel refuses however busy the application is.
 * A container's own firewall may drop that attempt, so it then tries the application's port.
 */
async function isHostAlive(dial: Dial, { host, port }: HostPort): Promise<boolean> {
  const respondsAt = (to: HostPort, ms: number): Promise<boolean> =>
    dial(to, ms).then(
      (socket) => {
        socket.destroy();
        return true;
      },
      (error: unknown) => !/^E(TIMEDOUT|HOSTUNREACH|NETUNREACH)$/.test(reasonOf(error)),
    );
  return (
    (await respondsAt({ host, port: probePort }, timeoutMs.kernel)) ||
    respondsAt({ host, port }, timeoutMs.application)
  );
}

/** Closes the connections to the peers that do not respond, and resolves with those peers. */
export async function cutSilent(
  namespace: string,
  peers: readonly string[],
  scope: AbortSignal,
): Promise<readonly string[]> {
  if (peers.length === 0) return [];
  const dial = dialerIn(namespace, scope);
  const isAlive = await Promise.all(peers.map((peer) => isHostAlive(dial, placeOf(peer))));
  const silent = peers.filter((_, i) => !isAlive[i]);
  for (const peer of silent) await runIn(namespace, ['ss', '-Hnt4', '--kill', 'dst', peer]);
  return silent;
}
