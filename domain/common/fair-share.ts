import { parseAddress } from './address.ts';

/** A connection that is not authenticated yet. */
export interface Unauthenticated {
  readonly id: number;
  readonly address: string;
}

/** The limit for all unauthenticated connections together, and the share that each address keeps in any case. */
export interface Shares {
  readonly max: number;
  readonly perAddressMin: number;
}

/**
 * Chooses connections to close so that `max` remain. Addresses share the limit equally (max-min fairness), so the one with the
 * most connections loses first. The oldest connections are closed first, because legitimate clients authenticate quickly.
 * @param open unauthenticated connections, oldest first
 */
export function surplusConnections(
  open: readonly Unauthenticated[],
  shares: Shares,
): readonly number[] {
  if (open.length <= shares.max) return [];
  const groups = [...Map.groupBy(open, ({ address }) => groupKeyOf(address)).values()];
  const counts = groups.map(({ length }) => length);
  const share = shareOf(counts, shares);
  return groups.flatMap((group) => {
    const surplus = Math.max(0, group.length - share);
    return group.slice(0, surplus).map(({ id }) => id);
  });
}

/** Chooses the connection to close when there is one too many: the oldest of the address with the most. */
export function connectionToClose<S extends Pick<Unauthenticated, 'address'>>(
  open: Iterable<S>,
): S | undefined {
  let largestGroup: readonly S[] = [];
  for (const group of Map.groupBy(open, ({ address }) => groupKeyOf(address)).values())
    if (group.length > largestGroup.length) largestGroup = group;
  return largestGroup[0];
}

/**
 * Returns the largest share per address with which all addresses together have at most `max` connections. An address that needs less
 * than an equal share leaves the difference to the others: with `max` 10 and the counts 2, 7 and 9, the share is 4.
 */
function shareOf(counts: readonly number[], { max, perAddressMin }: Shares): number {
  const ascending = [...counts].sort((a, b) => a - b);
  let remaining = max;
  for (const [i, count] of ascending.entries()) {
    const share = Math.floor(remaining / (ascending.length - i));
    if (count > share) return Math.max(share, perAddressMin);
    remaining -= count;
  }
  return max;
}

/** Returns the key by which connections are grouped. IPv6 clients usually have a whole /64, so that counts as one address. */
function groupKeyOf(address: string): string {
  const bytes = address.includes(':') ? parseAddress(address) : undefined;
  return bytes === undefined || isMappedIpv4(bytes) ? address : bytes.slice(0, 8).join('.');
}

const isMappedIpv4 = (bytes: readonly number[]): boolean =>
  bytes.slice(0, 10).every((byte) => byte === 0) && bytes[10] === 0xff && bytes[11] === 0xff;
