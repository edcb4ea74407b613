/** Pieces of nftables text that all rules share. */

export const protocols = ['tcp', 'udp', 'sctp'] as const;
export const addressType = { ip: 'ipv4_addr', ip6: 'ipv6_addr' } as const;

export const oneOf = (devices: readonly string[]): string =>
  `{ ${devices.map((name) => `"${name}"`).join(', ')} }`;

/** Returns one line for each protocol, joined by newlines. */
export const perProtocol = (line: (protocol: string) => string): string =>
  protocols.map(line).join('\n');
