import { BlockList, isIP, isIPv4 } from 'node:net';
import type { NetworkInterfaceInfo } from 'node:os';
import { daemonFault, type Fault } from '../../domain/common/errors.ts';
import { type Endpoint, isPort } from '../../domain/common/endpoint.ts';
import { joinPort } from '../../domain/managers/membership/requests.ts';
import { addressText } from '../../domain/common/address.ts';

/* Resolves the addresses of `swarm init` with the error texts of Docker's daemon (swarm-compat §2.2). All errors are HTTP 400. */

export type Interfaces = Readonly<Record<string, readonly NetworkInterfaceInfo[] | undefined>>;

const invalid = (text: string): Fault => daemonFault('InvalidArgument', text);

/** Splits `HOST:PORT` or `[IPV6]:PORT`. Either part may be empty. Returns undefined for any other text, such as a host alone. */
export function splitHostPort(text: string): Endpoint | undefined {
  const match = /^(?:\[([^\]]*)\]|([^:[\]]*)):([0-9]*)$/.exec(text);
  return match === null ? undefined : { host: match[1] ?? match[2] ?? '', port: match[3] ?? '' };
}

/** Reports whether this is the wildcard address `0.0.0.0` or `::`. */
export const isUnspecified = (ip: string): boolean =>
  /^(0\.0\.0\.0|[0:]*::?)$/.test(ip) && ip !== '';

/** Returns an interface's only usable address, preferring IPv4 like Swarm, or undefined if there is no such interface. */
function interfaceAddress(name: string, interfaces: Interfaces): string | undefined {
  const addresses = interfaces[name];
  if (addresses === undefined) return undefined;
  for (const family of ['IPv4', 'IPv6'] as const) {
    const usable = addresses.filter((a) => a.family === family && isGlobal(a.address));
    const [first, second] = usable;
    if (first !== undefined && second !== undefined)
      throw invalid(
        `interface ${name} has more than one ${family} address (${first.address} and ${second.address})`,
      );
    if (first !== undefined) return first.address;
  }
  throw invalid(`interface ${name} has no usable IPv4 or IPv6 address`);
}

/** Reports whether an address is neither link-local nor multicast, nor IPv4's unspecified or broadcast address. */
const isGlobal = (ip: string): boolean =>
  isIPv4(ip)
    ? !/^(0\.0\.0\.0$|22[4-9]\.|23\d\.|255\.255\.255\.255$|169\.254\.)/.test(ip)
    : !/^(fe[89ab]|ff)/i.test(ip);

/** Resolves the listen address from an IP address or an interface name, with or without a port. Throws if it is invalid. */
export function resolveListen(specified: string, interfaces: Interfaces): Endpoint {
  const text = specified.replace(/^tcp:\/\//, '');
  const given = text.includes(':') ? splitHostPort(text) : { host: text, port: '' };
  const port = given?.port || joinPort;
  if (given === undefined || !isPort(port))
    throw invalid(`could not parse listen address ${specified}`);
  // Go listens on all addresses for `:port`
  const named = given.host === '' && text !== '' ? '0.0.0.0' : given.host;
  const host = interfaceAddress(named, interfaces) ?? addressText(named);
  if (isIP(host) === 0)
    throw invalid(
      'listen address must be an IP address or network interface (with optional port number)',
    );
  return { host, port };
}

/** Resolves the advertise address from an address or interface, with or without a port. '' stands for the machine's only address. */
export function resolveAdvertise(
  specified: string,
  listenPort: string,
  interfaces: Interfaces,
  engineSubnets: readonly string[],
): Endpoint {
  if (specified === '') return { host: systemAddress(interfaces, engineSubnets), port: listenPort };
  const given = isIP(specified) === 0 ? splitHostPort(specified) : undefined;
  const name = given?.host ?? specified;
  const host = interfaceAddress(name, interfaces) ?? addressText(name);
  const port = given?.port || listenPort;
  if (isIP(host) === 0 || isUnspecified(host) || !isPort(port))
    throw invalid(
      'advertise address must be a non-zero IP address or network interface (with optional port number)',
    );
  return { host, port };
}

/** Resolves the address for overlay traffic. Returns undefined if none is specified, which means the advertised one. */
export function resolveDataPath(specified: string, interfaces: Interfaces): string | undefined {
  if (specified === '') return undefined;
  const host = interfaceAddress(specified, interfaces) ?? addressText(specified);
  if (isIP(host) === 0 || isUnspecified(host))
    throw invalid(
      'data path address must be a non-zero IP address or network interface (without a port number)',
    );
  return host;
}

/** Reports whether one of the machine's interfaces has this address. */
export const isLocal = (ip: string, interfaces: Interfaces): boolean =>
  Object.values(interfaces).some((addresses) => addresses?.some(({ address }) => address === ip));

/** Returns the machine's only global address, ignoring the engine's bridges. Throws if there is none, or more than one. */
function systemAddress(interfaces: Interfaces, engineSubnets: readonly string[]): string {
  const bridges = new BlockList();
  for (const subnet of engineSubnets) {
    const [net, bits] = subnet.split('/');
    if (net !== undefined && isIP(net) !== 0)
      bridges.addSubnet(net, Number(bits), isIPv4(net) ? 'ipv4' : 'ipv6');
  }
  for (const family of ['IPv4', 'IPv6'] as const) {
    const found = Object.entries(interfaces).flatMap(([name, addresses]) =>
      (addresses ?? [])
        .filter((a) => a.family === family && !a.internal && isGlobal(a.address))
        .filter((a) => !bridges.check(a.address, family === 'IPv4' ? 'ipv4' : 'ipv6'))
        .map((a) => ({ name, ip: a.address })),
    );
    const [first, second] = found;
    if (first !== undefined && second !== undefined) throw ambiguousAddressFault(first, second);
    if (first !== undefined) return first.ip;
  }
  throw invalid("could not find the system's IP address");
}

function ambiguousAddressFault(
  a: { name: string; ip: string },
  b: { name: string; ip: string },
): Fault {
  const where =
    a.name === b.name
      ? `interface ${a.name} (${a.ip} and ${b.ip})`
      : `different interfaces (${a.ip} on ${a.name} and ${b.ip} on ${b.name})`;
  return daemonFault(
    'InvalidArgument',
    `could not choose an IP address to advertise since this system has multiple addresses on ${where}`,
    'several-addresses',
  );
}
