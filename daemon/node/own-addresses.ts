/**
 * Chooses the addresses on which a node listens and which it advertises to other nodes. `ownAddresses` does so when the node enters a
 * swarm. `movedAddresses` chooses again if the machine later loses the advertised address, for example to a new DHCP lease.
 */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { isIP, isIPv6 } from 'node:net';
import { networkInterfaces } from 'node:os';
import type { OwnAddresses } from '../../actors/node/identity.ts';
import { type Endpoint, joinHostPort } from '../../domain/common/endpoint.ts';
import type { Config } from '../config.ts';
import { cliListenAddr } from '../api-url.ts';
import {
  type Interfaces,
  isLocal,
  isUnspecified,
  resolveAdvertise,
  resolveDataPath,
  resolveListen,
  splitHostPort,
} from './addresses.ts';

/** The addresses in `swarm init` or `swarm join`. Without options, clients send `cliListenAddr` and ''. */
export interface RequestedAddresses {
  readonly listenAddr: string;
  readonly advertiseAddr: string;
  readonly dataPathAddr: string;
  /** The managers of a join. */
  readonly remoteAddrs?: readonly string[];
}

/**
 * Resolves the node's addresses. The advertised one is, in order of preference: the requested one, the configured one, the one that
 * routes to the manager, or the machine's only address. Throws Docker's errors.
 * @param engineSubnets ranges of the engine's own networks, CIDR: their addresses are never the node's
 */
export async function ownAddresses(
  config: Pick<Config, 'listenAddr' | 'advertiseAddr'>,
  engineSubnets: () => Promise<readonly string[]>,
  requested: RequestedAddresses,
  interfaces: Interfaces = networkInterfaces(),
): Promise<OwnAddresses> {
  const listenAddr =
    requested.listenAddr === cliListenAddr ? config.listenAddr : requested.listenAddr;
  const listen = resolveListen(listenAddr, interfaces);
  const wanted = requested.advertiseAddr === '' ? config.advertiseAddr : requested.advertiseAddr;
  const listenEndpointToAdvertise = listenAddressToAdvertise(
    config.advertiseAddr,
    requested,
    listen,
    interfaces,
  );
  const advertise =
    listenEndpointToAdvertise ??
    resolveAdvertise(
      wanted || (await addressTowards(requested.remoteAddrs?.[0])),
      listen.port,
      interfaces,
      wanted === '' ? await engineSubnets() : [],
    );
  // The address or interface that the user chose, or '' if it was detected. `movedAddresses` resolves it again if the address is lost.
  const named =
    listenEndpointToAdvertise === undefined ? wanted : listenAddr.replace(/^tcp:\/\//, '');
  const dataAddr = resolveDataPath(requested.dataPathAddr, interfaces);
  // The default, 0.0.0.0, excludes IPv6. A node that advertises an IPv6 address listens on `::` instead.
  const needsIpv6 = listen.host === '0.0.0.0' && isIPv6(advertise.host);
  return {
    listenAddr: joinHostPort(needsIpv6 ? { ...listen, host: '::' } : listen),
    advertiseHost: advertise.host,
    advertisePort: advertise.port,
    ...(isLocal(advertise.host, interfaces) && { advertisesOwn: true }),
    ...(named !== '' && { advertiseNamed: named }),
    ...(dataAddr !== undefined && { dataAddr }),
  };
}

/** Returns the source address of the route to a manager on another machine, or '' if there is none. It sends no packet. */
async function addressTowards(manager = ''): Promise<string> {
  const host = splitHostPort(manager)?.host ?? manager;
  if (isIP(host) === 0) return '';
  const socket = createSocket(isIPv6(host) ? 'udp6' : 'udp4');
  socket.connect(1, host);
  // the join itself reports a missing route
  const sourceAddress = await once(socket, 'connect').then(
    () => socket.address().address,
    () => '',
  );
  socket.close();
  return sourceAddress === host || sourceAddress.startsWith('127.') ? '' : sourceAddress;
}

/** How many previously advertised addresses are remembered. */
const previousAddressesMax = 4;

/**
 * Returns the node's new addresses if its advertised address must change. The cases, in order:
 * - The advertised address never belonged to this machine: returns undefined.
 * - An address that the node advertised earlier has reappeared, for example a VPN's: the node returns to that address.
 * - The machine still has the advertised address: returns undefined.
 * - The user has named no address or interface: the node takes the machine's only address.
 * - Otherwise the node takes the configured `advertiseAddr` or, failing that, the address or interface named when it entered the swarm.
 * It also returns undefined if the last two cases find no address on this machine.
 */
export async function movedAddresses(
  { advertiseAddr }: Pick<Config, 'advertiseAddr'>,
  engineSubnets: () => Promise<readonly string[]>,
  before: OwnAddresses,
  interfaces: Interfaces = networkInterfaces(),
): Promise<OwnAddresses | undefined> {
  const { advertiseHost, advertisePort, advertisesOwn, dataAddr, listenAddr } = before;
  const { advertiseNamed: named = '', advertisedBefore: earlier = [] } = before;
  // An address that never was this machine's, such as a forwarded one, cannot disappear from it.
  if (advertisesOwn !== true) return undefined;
  const returnedIndex = earlier.findIndex((host) => isLocal(host, interfaces));
  const hasReturned = returnedIndex !== -1;
  if (!hasReturned && isLocal(advertiseHost, interfaces)) return undefined;
  const hostAt = (specified: string, subnets: readonly string[] = []): string | undefined =>
    localHostFor(specified, advertisePort, interfaces, subnets);
  const names = [advertiseAddr, named].filter((name) => name !== '');
  // Only the engine knows its subnets. If it does not respond, give up for now: the caller repeats this check.
  const onlyAddress = (): Promise<string | undefined> =>
    engineSubnets().then(
      (subnets) => hostAt('', subnets),
      () => undefined,
    );
  let host: string | undefined;
  if (hasReturned) host = earlier[returnedIndex];
  else if (names.length === 0) host = await onlyAddress();
  else host = names.flatMap((name) => hostAt(name) ?? [])[0];
  if (host === undefined) return undefined;
  const port = listenAddr.slice(listenAddr.lastIndexOf(':') + 1);
  // A node that listened only on its advertised address must listen on the new one.
  const listensOnOldHost = listenAddr === joinHostPort({ host: advertiseHost, port });
  // The list has the oldest address first. Returning to one forgets it and all later ones.
  const advertisedBefore = hasReturned
    ? earlier.slice(0, returnedIndex)
    : [...earlier, advertiseHost].slice(-previousAddressesMax);
  return {
    listenAddr: listensOnOldHost ? joinHostPort({ host, port }) : listenAddr,
    advertiseHost: host,
    advertisePort,
    advertisesOwn,
    ...(named !== '' && { advertiseNamed: named }),
    advertisedBefore,
    ...(dataAddr !== undefined && { dataAddr }),
  };
}

/** Resolves an address or interface name like `resolveAdvertise`. Returns undefined unless the result is an address of this machine. */
function localHostFor(
  specified: string,
  port: string,
  interfaces: Interfaces,
  engineSubnets: readonly string[],
): string | undefined {
  try {
    const { host } = resolveAdvertise(specified, port, interfaces, engineSubnets);
    return isLocal(host, interfaces) ? host : undefined;
  } catch {
    // There is no such address, or more than one.
    return undefined;
  }
}

/**
 * Returns the listen address if it must also be advertised, because a node that listens on one address is reachable only there.
 * A configured advertise address that is not this machine's still wins, since it is assumed to be forwarded.
 */
function listenAddressToAdvertise(
  configured: string,
  requested: RequestedAddresses,
  listen: Endpoint,
  interfaces: Interfaces,
): Endpoint | undefined {
  if (requested.advertiseAddr !== '' || isUnspecified(listen.host)) return undefined;
  if (configured === '') return listen;
  const { host } = resolveAdvertise(configured, listen.port, interfaces, []);
  return host !== listen.host && isLocal(host, interfaces) ? listen : undefined;
}

/** Reports whether the request names no addresses, so that the node may keep its current ones. */
export const requestsNoAddresses = ({ listenAddr, advertiseAddr }: RequestedAddresses): boolean =>
  advertiseAddr === '' && listenAddr === cliListenAddr;
