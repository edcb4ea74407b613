import { parseAddress, parseNetwork } from './address.ts';

/* IPv4 addresses as whole numbers, for calculations. */

/** An inclusive range of addresses. */
export interface Range {
  readonly first: number;
  readonly last: number;
}

const numberOf = (bytes: readonly number[]): number =>
  bytes.slice(-4).reduce((number, byte) => number * 256 + byte, 0);

export function ipv4Number(text: string): number | undefined {
  const bytes = text.includes(':') ? undefined : parseAddress(text);
  return bytes && numberOf(bytes);
}

export const ipv4Text = (number: number): string =>
  [24, 16, 8, 0].map((bits) => Math.floor(number / 2 ** bits) % 256).join('.');

/** Returns the whole range of an IPv4 CIDR, whose address may be any within it, or undefined if it is invalid. */
export function ipv4Block(cidr: string): Range | undefined {
  const network = cidr.includes(':') ? undefined : parseNetwork(cidr);
  if (network === undefined) return undefined;
  const size = 2 ** (128 - network.bits);
  const address = numberOf(network.address);
  const first = address - (address % size);
  return { first, last: first + size - 1 };
}

export const sizeOf = ({ first, last }: Range): number => last - first + 1;

/** Formats a range as a CIDR. The range must be a whole subnet. */
export const cidrText = (block: Range): string =>
  `${ipv4Text(block.first)}/${32 - Math.log2(sizeOf(block))}`;

export const overlap = (a: Range, b: Range): boolean => a.first <= b.last && b.first <= a.last;

export const isIn = ({ first, last }: Range, number: number): boolean =>
  first <= number && number <= last;

/** Reports whether an address is in a subnet. Returns false if either is not valid IPv4. */
export function isInSubnet(cidr: string, address: string): boolean {
  const block = ipv4Block(cidr);
  return block !== undefined && isIn(block, ipv4Number(address) ?? -1);
}
