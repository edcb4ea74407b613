import { type Address, addressText, parseAddress, parseNetwork } from './address.ts';
import { ipv4Text } from './ipv4.ts';

/* IPv4 and IPv6 addresses as integers. IPv4 addresses are in their IPv6-mapped form, so that no block spans both families. */

export interface IpBlock {
  readonly first: bigint;
  readonly last: bigint;
}

const numberOf = (address: Address): bigint =>
  address.reduce((number, byte) => number * 256n + BigInt(byte), 0n);

/** Parses an address to an integer, or returns undefined if it is invalid. */
export function ipNumber(text: string): bigint | undefined {
  const address = parseAddress(text);
  return address && numberOf(address);
}

const ipv4Bits = 32n;
const isIpv4 = (number: bigint): boolean => number >> ipv4Bits === 0xffffn;

export function ipText(number: bigint): string {
  if (isIpv4(number)) return ipv4Text(Number(BigInt.asUintN(32, number)));
  const digits = number.toString(16).padStart(32, '0');
  return addressText(digits.replace(/(.{4})(?!$)/g, '$1:'));
}

/** Returns the whole address range of a CIDR, or undefined if it is invalid. */
export function ipBlock(cidr: string): IpBlock | undefined {
  const network = parseNetwork(cidr);
  if (network === undefined) return undefined;
  const size = 1n << BigInt(128 - network.bits);
  const address = numberOf(network.address);
  const first = address - (address % size);
  return { first, last: first + size - 1n };
}

export const blockSize = ({ first, last }: IpBlock): bigint => last - first + 1n;

export function blockText(block: IpBlock): string {
  const hostBits = blockSize(block).toString(2).length - 1;
  return `${ipText(block.first)}/${(isIpv4(block.first) ? 32 : 128) - hostBits}`;
}

export const isWithin = ({ first, last }: IpBlock, number: bigint): boolean =>
  first <= number && number <= last;

export const blocksOverlap = (a: IpBlock, b: IpBlock): boolean =>
  a.first <= b.last && b.first <= a.last;
