import { parseAddress } from './address.ts';

export interface Endpoint {
  readonly host: string;
  readonly port: string;
}

/** Formats an endpoint as `host:port`, with an IPv6 address in brackets. */
export const joinHostPort = ({ host, port }: Endpoint): string =>
  host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;

const endpointForm = /^(?:tcp:\/\/)?(?:\[(?<ipv6>[^\]]*)\]|(?<host>[^:[\]]*))(?::(?<port>\d*))?$/;
const hostName = /^[a-z0-9_](?:[\w.-]*\w)?\.?$/i;
const portMax = 65_535;

/** Reports whether the text is a port to which other nodes can connect, which excludes 0. */
export const isPort = (port: string): boolean => Number(port) > 0 && Number(port) <= portMax;

/** Parses a hostname or address with an optional port, or returns undefined if it is invalid. IPv6 with a port needs brackets. */
export function endpointFrom(text: string, defaultPort: string): Endpoint | undefined {
  const isIpv6 = (host: string): boolean => host.includes(':') && parseAddress(host) !== undefined;
  if (isIpv6(text)) return { host: text, port: defaultPort };
  const { ipv6 = '', host = '', port = '' } = endpointForm.exec(text)?.groups ?? {};
  const endpoint = { host: ipv6 || host, port: port || defaultPort };
  return (isIpv6(ipv6) || hostName.test(host)) && isPort(endpoint.port) ? endpoint : undefined;
}
