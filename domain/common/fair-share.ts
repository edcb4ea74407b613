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
  const held = [...Map.groupBy(open, ({ address }) => groupKeyOf(address)).values()];
  const share = shareOf(
    held.map(({ length }) => length),
    shares,
  );
  return held.flatMap((all) => all.slice(0, Math.max(0, all.length - share)).map(({ id }) => id));
}

/** Chooses the connection to close when there is one too many: the oldest of the address with the most. */
export function connectionToClose<S extends Pick<Unauthenticated, 'address'>>(
  open: Iterable<S>,
): S | undefined {
  let most: readonly S[] = [];
  for (const held of Map.groupBy(open, ({ address }) => groupKeyOf(address)).values())
    if (held.length > most.length) most = held;
  return most[0];
}

/** Returns the largest share per address with which all addresses together have at most `max` connections. */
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
  return bytes === undefined || isMapped(bytes) ? address : bytes.slice(0, 8).join('.');
}

const isMapped = (bytes: readonly number[]): boolean =>
  bytes.slice(0, 10).every((byte) => byte === 0) && bytes[10] === 0xff && bytes[11] === 0xff;
