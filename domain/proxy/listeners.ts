/** Interprets the listeners in the network namespace of a routed task. */
import { limits } from '../common/limits.ts';
import type { Task } from '../model/objects.ts';
import type { TaskSockets } from '../model/sockets.ts';
import { ipv4Number } from '../common/ipv4.ts';
import { shortenedInTests } from '../common/test-waits.ts';

export interface TcpListener {
  /** `*` for all addresses of both families. */
  readonly address: string;
  readonly port: number;
}

export interface Reach extends Pick<TaskSockets, 'open' | 'unreachable'> {
  /** Rules of nftables that lead connections to listeners on a single address. */
  readonly forwards: readonly string[];
}

/** The address of Docker's embedded DNS server, which listens in the container's namespace but is not part of the application. */
const engineResolver = '127.0.0.11';

/**
 * How long a task's listeners must be unchanged before they count as final, ms.
 * An application that has never listened gets the longest time, because it may be migrating a database.
 */
const settleMs = {
  wasReady: shortenedInTests(30_000),
  listening: shortenedInTests(60_000),
  silent: 300_000,
} as const;

export function hasSettled(sockets: TaskSockets, unchangedMs: number, wasReady: boolean): boolean {
  const isSilent = sockets.open.length + sockets.unreachable.length === 0;
  return unchangedMs >= settleMs[wasReady ? 'wasReady' : isSilent ? 'silent' : 'listening'];
}

/** Returns the task's address on the proxy's network, which is a routed service's last one. */
export const proxyAddressOf = ({ spec, addresses }: Task): string | undefined =>
  addresses?.find(({ networkId }) => networkId === spec.Networks?.at(-1)?.Target)?.address;

/**
 * Returns which ports the proxy can reach, and the forwarding rules that this needs.
 * An application that listens on its hostname gets the address of an arbitrary one of its networks. The proxy's connections are
 * forwarded to that address; if it is the one on the proxy's network, those of the other networks are.
 * @param wanted ports to keep if there are too many
 */
export function reachOf(
  listeners: readonly TcpListener[],
  proxyAddress: string,
  wanted: readonly number[],
): Reach {
  const [open, unreachable, forwards]: [number[], string[], string[]] = [[], [], []];
  const applicationListeners = listeners.filter(({ address }) => address !== engineResolver);
  const ports = [...Map.groupBy(applicationListeners, ({ port }) => port)]
    .sort(([a], [b]) => Number(wanted.includes(b)) - Number(wanted.includes(a)) || a - b)
    .slice(0, limits.taskSocketsMax);
  for (const [port, all] of ports) {
    const addresses = all.map(({ address }) => address).sort();
    const [first = ''] = addresses;
    // Listeners on one specific IPv4 address, other than loopback.
    const specificAddresses = addresses.filter(
      (one) => ipv4Number(one) !== undefined && !one.startsWith('127.'),
    );
    const isEverywhere = addresses.includes('*') || addresses.includes('0.0.0.0');
    if (isEverywhere || specificAddresses.length > 0) open.push(port);
    else unreachable.push(`${first.includes(':') ? `[${first}]` : first}:${port}`);
    if (isEverywhere || specificAddresses.length === 0) continue;
    if (!specificAddresses.includes(proxyAddress))
      forwards.push(`ip daddr ${proxyAddress} tcp dport ${port} dnat to ${specificAddresses[0]}`);
    else if (specificAddresses.length === 1)
      forwards.push(`fib daddr type local tcp dport ${port} dnat to ${proxyAddress}`);
  }
  return { open, unreachable, forwards };
}
