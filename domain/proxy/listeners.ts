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

/** Reports whether a task's listeners have been unchanged for long enough to count as final. */
export function hasSettled(sockets: TaskSockets, unchangedMs: number, wasReady: boolean): boolean {
  const isSilent = sockets.open.length + sockets.unreachable.length === 0;
  if (wasReady) return unchangedMs >= settleMs.wasReady;
  return unchangedMs >= (isSilent ? settleMs.silent : settleMs.listening);
}

/** Returns the task's address on the proxy's network, which is a routed service's last one. */
export const proxyAddressOf = ({ spec, addresses }: Task): string | undefined =>
  addresses?.find(({ networkId }) => networkId === spec.Networks?.at(-1)?.Target)?.address;

/**
 * Returns which ports the proxy can reach, and the forwarding rules that this needs.
 * A port is `open` if it has a listener on all addresses, or on an IPv4 address other than loopback. Otherwise it is `unreachable`.
 * @param wanted ports to keep if there are too many
 */
export function reachOf(
  listeners: readonly TcpListener[],
  proxyAddress: string,
  wanted: readonly number[],
): Reach {
  const applicationListeners = listeners.filter(({ address }) => address !== engineResolver);
  const wantedPortsFirst = (a: number, b: number): number =>
    Number(wanted.includes(b)) - Number(wanted.includes(a)) || a - b;
  const listenersByPort = [...Map.groupBy(applicationListeners, ({ port }) => port)]
    .sort(([a], [b]) => wantedPortsFirst(a, b))
    .slice(0, limits.taskSocketsMax);

  const open: number[] = [];
  const unreachable: string[] = [];
  const forwards: string[] = [];
  for (const [port, portListeners] of listenersByPort) {
    const addresses = portListeners.map(({ address }) => address).sort();
    const specificAddresses = addresses.filter(isNonLoopbackIpv4);
    const isEverywhere = addresses.includes('*') || addresses.includes('0.0.0.0');
    if (isEverywhere) open.push(port);
    else if (specificAddresses.length > 0) {
      open.push(port);
      forwards.push(...forwardingRules(port, specificAddresses, proxyAddress));
    } else {
      const [first = ''] = addresses;
      const host = first.includes(':') ? `[${first}]` : first;
      unreachable.push(`${host}:${port}`);
    }
  }
  return { open, unreachable, forwards };
}

const isNonLoopbackIpv4 = (address: string): boolean =>
  ipv4Number(address) !== undefined && !address.startsWith('127.');

/**
 * Returns the rules for a port that is open only on these addresses. That happens if an application listens on its hostname, which
 * resolves to its address on an arbitrary one of its networks.
 * - If it does not listen on the proxy's network, the proxy's connections are forwarded to where it listens.
 * - If it listens only on the proxy's network, the connections from its other networks are forwarded there.
 */
function forwardingRules(
  port: number,
  addresses: readonly string[],
  proxyAddress: string,
): readonly string[] {
  if (!addresses.includes(proxyAddress))
    return [`ip daddr ${proxyAddress} tcp dport ${port} dnat to ${addresses[0]}`];
  if (addresses.length === 1)
    return [`fib daddr type local tcp dport ${port} dnat to ${proxyAddress}`];
  return [];
}
