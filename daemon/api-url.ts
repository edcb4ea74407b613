/** The CLI sends this at init without --listen-addr. */
export const cliListenAddr = '0.0.0.0:2377';

export const isTcp = (host: string): boolean => host.startsWith('tcp://');

/** The same address in a form that `URL` can parse. */
export const httpUrl = (tcpUrl: string): string => tcpUrl.replace('tcp://', 'http://');
