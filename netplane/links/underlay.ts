import { addressText, parseAddress } from '../../domain/common/address.ts';

/* Packets between nodes use IPv4 or IPv6, like the nodes' addresses; their content is IPv4. */

/** Returns a node's address as the kernel writes it, or undefined if overlay packets cannot go to it, such as a multicast address. */
export function underlayAddress(addr: string): string | undefined {
  const isUnicast = addr.includes(':')
    ? !/^(::|0|fe[89ab]|ff)/i.test(addr)
    : !/^(0|22[4-9]|2[3-5]\d)/.test(addr);
  return isUnicast && parseAddress(addr) !== undefined ? addressText(addr) : undefined;
}
