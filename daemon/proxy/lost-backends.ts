/** Traefik would wait minutes for the response of a host that is unplugged, and has no setting for that. */
import { probePort } from '../../domain/network/swarm-ports.ts';
import { type Dial, dialerIn, type HostPort } from '../task-network.ts';
import { placeOf, reasonOf } from './site-probe.ts';
import { runIn } from './run-in.ts';

/** A host must be silent for both, ms. Together they outlast the default grace period of its tasks. */
const patienceMs = { kernel: 8_000, application: 8_000 } as const;

/** The `ADDRESS:PORT` of the peers that a proxy has connected to. */
export async function peersIn(namespace: string): Promise<ReadonlySet<string>> {
  const filter = ['state', 'established', '( sport != :80 and sport != :443 )'];
  const listing = await runIn(namespace, ['ss', '-Hnt4', ...filter]);
  return new Set(listing.match(/(?<![\d.])[\d.]+:\d+(?= *$)/gm));
}

/** A kernel refuses a connection to a closed port however busy the application is. A container's own firewall may drop it. */
async function answers(dial: Dial, { host, port }: HostPort): Promise<boolean> {
  const at = (to: HostPort, ms: number): Promise<boolean> =>
    dial(to, ms).then(
      (socket) => Boolean(socket.destroy()),
      (error: unknown) => !/^E(TIMEDOUT|HOSTUNREACH|NETUNREACH)$/.test(reasonOf(error)),
    );
  return (
    (await at({ host, port: probePort }, patienceMs.kernel)) ||
    at({ host, port }, patienceMs.application)
  );
}

/** Closes the connections to those of the peers that do not answer, and resolves with them. */
export async function cutSilent(
  namespace: string,
  peers: readonly string[],
  scope: AbortSignal,
): Promise<readonly string[]> {
  if (peers.length === 0) return [];
  const dial = dialerIn(namespace, scope);
  const isAlive = await Promise.all(peers.map((peer) => answers(dial, placeOf(peer))));
  const silent = peers.filter((_, i) => !isAlive[i]);
  for (const peer of silent) await runIn(namespace, ['ss', '-Hnt4', '--kill', 'dst', peer]);
  return silent;
}
