/** The listen address that the Docker CLI sends for `swarm init` without --listen-addr. */
export const cliListenAddr = '0.0.0.0:2377';

export const isTcp = (host: string): boolean => host.startsWith('tcp://');

/** Converts a `tcp://` address to an `http://` one, which `URL` can parse. */
export const httpUrl = (tcpUrl: string): string => tcpUrl.replace('tcp://', 'http://');
