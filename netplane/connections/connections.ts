import { ipv6Of } from '../../domain/orchestration/network/dual-stack.ts';
import type { Table } from '../tables/tables.ts';
import { conntrackEntries } from './conntrack.ts';

/** The conntrack mark on connections that are counted for autoscaling, so that the kernel can list only those. */
export const countedMark = '0x4000';

/** States of TCP in which no more data is expected. */
const closing = new Set(['SYN_SENT', 'SYN_RECV', 'LAST_ACK', 'TIME_WAIT', 'CLOSE']);
/** The kernel keeps closed connections for a while. Those that closed since the last report show that the service is in use, s. */
const recentS = 15;

export interface ConnectionList {
  /** As `conntrack` prints it. */
  readonly text: string;
  /** How long the kernel keeps closed connections, s. */
  readonly retentionS: number;
}

/**
 * Counts the open connections of each service. Services whose last connection has just closed have 0.
 * @param services maps task addresses to service IDs
 */
export function openConnections(
  { text, retentionS }: ConnectionList,
  services: ReadonlyMap<string, string>,
): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  for (const { leftS, tcpState = '', responder } of conntrackEntries(text)) {
    // `leftS` counts down from `retentionS`, so their difference is the time since the connection was closed.
    const service = services.get(responder);
    if (service === undefined || (tcpState === 'TIME_WAIT' && retentionS - leftS > recentS))
      continue;
    counts.set(service, (counts.get(service) ?? 0) + (closing.has(tcpState) ? 0 : 1));
  }
  return counts;
}

/** Maps task addresses to the IDs of services whose connections are counted. Returns undefined if there are no such services. */
export function countedAddresses(tables: Iterable<Table>): ReadonlyMap<string, string> | undefined {
  const found = new Map<string, string>();
  let isAny = false;
  for (const table of tables)
    for (const service of table.all('service')) {
      if (service.isCounted !== true) continue;
      isAny = true;
      for (const { address } of table.tasksOf(service)) {
        found.set(address, service.id);
        const ipv6 = table.network && ipv6Of(table.network.overlay, address);
        if (ipv6 !== undefined) found.set(ipv6, service.id);
      }
    }
  return isAny ? found : undefined;
}
