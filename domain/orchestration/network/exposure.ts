import type { Finding } from '../../model/finding.ts';
import type { NodeRow } from '../../model/network-rows.ts';

/**
 * Returns the diagnostic finding on whether traffic between nodes is encrypted.
 * @param self ID of the node that is examined
 */
export function exposureFinding(
  nodes: readonly Pick<NodeRow, 'id' | 'encryptsTraffic' | 'wireguardKey'>[],
  self: string,
): Finding {
  const check = { id: 'traffic-encryption', of: 'traffic between nodes' };
  const own = nodes.find(({ id }) => id === self);
  if (!own?.encryptsTraffic) {
    const said = 'not encrypted, except on networks with the option "encrypted"';
    return { ...check, verdict: 'ok', said };
  }
  if (own.wireguardKey !== undefined || nodes.length === 1)
    return { ...check, verdict: 'ok', said: 'encrypted on all overlay networks' };
  return {
    ...check,
    verdict: 'bad',
    said: 'the swarm encrypts it, but this node has no WireGuard, so it is cut off from all overlay networks',
    todo: 'install wireguard-tools, and wireguard-go if the kernel has no WireGuard. Then restart natswarm',
  };
}
