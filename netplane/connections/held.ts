import { textDigest } from '../../domain/network/table-digest.ts';

/*
 * Clients of a service that has no tasks until someone connects. Their packets are dropped, so that they repeat them until a task
 * serves. The rule that drops them has the kernel trace them, and the trace names the service's chain (arrivals.ts).
 */

const prefix = 'held_';
/** Repeated packets are not needed, and a flood of them is not passed on. */
const noticesPerS = 2;

/** Two services may share a chain; then both wake. */
export const heldChain = (serviceId: string): string => `${prefix}${textDigest(serviceId)}`;

/** The verdict for a virtual address or a published port without a serving task. */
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

/** The chain that has held a client, if this line of `nft monitor trace` shows one. */
export const heldChainIn = (line: string): string | undefined => heldTrace.exec(line)?.[1];
