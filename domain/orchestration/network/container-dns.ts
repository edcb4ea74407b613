/** Settings that make the engine's resolver in a container forward to natswarm's name server. */

/** The address of the engine's resolver, which many images use directly. */
export const engineResolver = '127.0.0.11';

/**
 * Where systemd holds the name server's sockets (deploy/systemd/natswarm-dns.socket). The port is not 53, because that would conflict with
 * a server that listens on all addresses.
 */
export const heldDns = { address: '169.254.80.53', port: 7_950 } as const;

/** The label of a standalone container with its own DNS servers. Its value is the gateway that is queried before them. */
export const dnsGatewayLabel = 'natswarm.network.dns-gateway';

/** The engine's resolver ignores further servers. */
export const engineServersMax = 3;

/** Removes the addresses that would only lead back to natswarm. Tools that recreate a container copy the gateway from the old one. */
export const ownServersAmong = (servers: readonly string[], gateway: string): readonly string[] =>
  servers.filter((server) => server !== gateway && server !== engineResolver);

/**
 * Returns the servers for the engine's resolver, which tries the next one after a failure or a 4 s timeout. The container's own servers
 * get the queries that natswarm fails, and repeating the gateway makes the engine wait through a restart of the daemon.
 */
export const engineServers = (gateway: string, own: readonly string[]): readonly string[] =>
  [gateway, ...ownServersAmong(own, gateway), gateway, gateway].slice(0, engineServersMax);

/**
 * Hides the `ndots` option from the engine. An engine that sees it forwards no name without a dot, such as a service's. With a leading
 * space, the engine does not recognize the option, but still writes it to `resolv.conf`.
 */
export const withHiddenNdots = (options: readonly string[]): readonly string[] =>
  options.map((option) => (option.startsWith('ndots:') ? ` ${option}` : option));

/** Reports whether a DNS server address may refer to the container itself. 127.0.0.53 is the host's systemd-resolved. */
export const isOwnLoopback = (server: string): boolean =>
  server === '::1' || (server.startsWith('127.') && server !== '127.0.0.53');
