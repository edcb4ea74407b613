import { EngineError } from '../../actors/agent/ports/executor.ts';
import type { StandInNetwork } from '../../actors/agent/ports/networks.ts';
import { blocksOverlap, ipBlock } from '../../domain/common/ip.ts';
import type { MachineRoute } from '../ports.ts';

/**
 * Throws if this machine cannot have the network's IPv6 subnet: its route is in the main table, where it must not hide others.
 * @param routes this machine's routes
 */
export function checkIpv6(
  { name, ipv6, bridge }: StandInNetwork,
  routes: readonly MachineRoute[],
): void {
  const own = ipBlock(ipv6?.subnet ?? '');
  if (ipv6 === undefined || own === undefined) return;
  const other = routes.find(({ to, device }) => {
    const range = ipBlock(to.includes('/') ? to : `${to}/128`);
    return device !== bridge && range !== undefined && blocksOverlap(range, own);
  });
  if (other === undefined) return;
  throw new EngineError(
    `${ipv6.subnet} of network ${name} overlaps a route on ${other.device} of this node (${other.to}): create the network with another --subnet`,
    false,
  );
}
