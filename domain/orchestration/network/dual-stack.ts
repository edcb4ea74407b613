import type { AddressRange } from '../../model/network.ts';
import { blockSize, ipBlock, type IpBlock, ipNumber, ipText, isWithin } from '../../common/ip.ts';

/*
 * On a network with IPv6, the IPv6 address of a task follows from its IPv4 address: both have the same place in their ranges.
 * 10.0.1.7 in 10.0.1.0/24 is fd00::7 in fd00::/64. So only IPv4 addresses are allocated and stored.
 */

/** The subnets of an overlay network, or those of any network as a list. */
type Subnets =
  (AddressRange & { readonly more?: readonly AddressRange[] }) | readonly AddressRange[];
type Ranges = readonly [ipv4: IpBlock, ipv6: IpBlock];

/** Cache for `rangesOf`. Networks never change, and network tables have thousands of addresses to translate. */
const rangesCache = new WeakMap<Subnets, readonly Ranges[]>();

/** Returns the IPv4 and IPv6 range of each subnet, or none for a network without IPv6. */
function rangesOf(subnets: Subnets): readonly Ranges[] {
  if ('subnet' in subnets && subnets.ipv6 === undefined) return [];
  const cached = rangesCache.get(subnets);
  if (cached !== undefined) return cached;
  const all = 'subnet' in subnets ? [subnets, ...(subnets.more ?? [])] : subnets;
  const ranges = all.flatMap(({ subnet, ipv6: other }): readonly Ranges[] => {
    const ipv4 = ipBlock(subnet);
    const ipv6 = ipBlock(other?.range ?? other?.subnet ?? '');
    return ipv4 === undefined || ipv6 === undefined ? [] : [[ipv4, ipv6]];
  });
  rangesCache.set(subnets, ranges);
  return ranges;
}

/** Returns the address with the same offset in `to` as `address` has in `from`, or undefined if it is outside either range. */
function translated(address: string, from: IpBlock, to: IpBlock): string | undefined {
  const number = ipNumber(address);
  if (number === undefined || !isWithin(from, number)) return undefined;
  const place = number - from.first;
  return place < blockSize(to) ? ipText(to.first + place) : undefined;
}

/** Returns the IPv6 address that corresponds to an IPv4 address of the network. */
export function ipv6Of(subnets: Subnets, address: string): string | undefined {
  for (const [ipv4, ipv6] of rangesOf(subnets)) {
    const found = translated(address, ipv4, ipv6);
    if (found !== undefined) return found;
  }
  return undefined;
}

/** Returns the IPv4 address that corresponds to an IPv6 address of the network. */
export function ipv4Of(subnets: Subnets, address: string): string | undefined {
  for (const [ipv4, ipv6] of rangesOf(subnets)) {
    const found = translated(address, ipv6, ipv4);
    if (found !== undefined) return found;
  }
  return undefined;
}
