import { ipv6Of } from '../../domain/network/dual-stack.ts';
import type { Table } from '../tables/tables.ts';
import { conntrackEntries } from './conntrack.ts';

/** Marks the connections of services that are counted, so that the kernel lists no others. */
export const countedMark = '0x4000';

/** States of TCP in which no more data is expected. */
const closing = new Set(['SYN_SENT', 'SYN_RECV', 'LAST_ACK', 'TIME_WAIT', 'CLOSE']);
/** The kernel keeps closed connections for a while. Those that closed since the last report show that the service is in use, s. */
const recentS = 15;

export interface ConnectionList {
  /** As `conntrack` prints it. */
  readonly text: string;
  /** How long the kernel keeps closed connections, s. */
  readonly keptS: number;
}

/**
 * The open connections by service. Services whose last connection has just closed have 0.
 * @param services by the addresses of their tasks
 */
export function openConnections(
  { text, keptS }: ConnectionList,
  services: ReadonlyMap<string, string>,
): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  for (const { leftS, tcpState = '', responder } of conntrackEntries(text)) {
    const service = services.get(responder);
    if (service === undefined || (tcpState === 'TIME_WAIT' && keptS - leftS > recentS)) continue;
    counts.set(service, (counts.get(service) ?? 0) + (closing.has(tcpState) ? 0 : 1));
  }
  return counts;
}

/** Services by the addresses of their tasks; undefined if there are no services whose connections are counted. */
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
