import { textDigest } from '../../domain/orchestration/network/table-digest.ts';

/*
 * Holds the clients of a service that is scaled to zero. Their packets are dropped, so that they retransmit until a task is serving.
 * The rule that drops them has the kernel trace them, and the trace names the service's chain (arrivals.ts).
 */

const prefix = 'held_';
/** The rate limit of the traces. Retransmissions add no information, and a flood must not reach the daemon. */
const noticesPerS = 2;

/** Returns the name of a service's chain. If the names of two services collide, both wake. */
export const heldChain = (serviceId: string): string => `${prefix}${textDigest(serviceId)}`;

/** Returns the verdict for a virtual IP or a published port that has no serving task. */
export const heldVerdict = (serviceId: string): string => `goto ${heldChain(serviceId)}`;

export const isHeldChain = (name: string): boolean => name.startsWith(prefix);
export const isHeldVerdict = (value: string): boolean => value.startsWith(`goto ${prefix}`);

/** Rules of the service's chain. Of TCP only attempts to connect count; other packets are refused. */
export const heldRules: readonly string[] = [
  'tcp flags & (fin | syn | rst | ack) != syn return',
  `limit rate over ${noticesPerS}/second drop`,
  'meta nftrace set 1 drop',
];

const heldTrace = new RegExp(`^trace id \\w+ ip6? natswarm (${prefix}\\d+) .*\\(verdict drop\\)`);

/** Returns the chain that has held a client, if this line of `nft monitor trace` shows one. */
export const heldChainIn = (line: string): string | undefined => heldTrace.exec(line)?.[1];
