import { isEncrypted, mtuOption, type NetworkSpec } from '../../model/network.ts';
import type { Node } from '../../model/objects.ts';
import type { Applied } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';

/** The nodes' addresses within the tunnel, in a range that is never routed. */
export const tunnelSubnet = '169.254.64.0/20';

/** The overhead of the IP, UDP and WireGuard headers, large enough for IPv6. */
export const tunnelOverheadBytes = 80;

/** The size of VXLAN's headers in IPv4 and IPv6 packets. */
export const vxlanOverheadBytes = { ipv4: 50, ipv6: 70 } as const;

/** Reports whether the swarm sends the traffic of all overlay networks through the WireGuard tunnel. */
export const encryptsTraffic = (view: View): boolean => view.cluster()?.encryptsTraffic === true;

export const switchesEncryption = ({ kind, before, after }: Applied): boolean =>
  kind === 'cluster' && (before?.encryptsTraffic === true) !== (after?.encryptsTraffic === true);

/** Reports whether an overlay network's traffic is encrypted, by its own option or by the swarm's setting. */
export const usesTunnel = (view: View, spec: NetworkSpec): boolean =>
  encryptsTraffic(view) || isEncrypted(spec);

/** Reports whether the swarm is encrypted but has a single node. That node needs no WireGuard, because no packet leaves it. */
export const needsNoTunnel = (view: View): boolean =>
  encryptsTraffic(view) && view.count('node') === 1;

/** Reports whether the node may run tasks on networks that use the tunnel. */
export function canEncrypt(view: View, node: Node): boolean {
  if (needsNoTunnel(view)) return true;
  return node.description?.wireguardKey !== undefined && node.mesh !== undefined;
}

/** The smallest MTU of each family, bytes. */
export const mtuMin = { ipv4: 576, ipv6: 1_280 } as const;

/**
 * Returns the containers' MTU if the user has set one. Users choose it to fit the path between their nodes, so the swarm's
 * encryption takes its overhead out of it. The MTU of a network with its own `encrypted` option allows for that already.
 */
export function declaredMtuOf(view: View, spec: NetworkSpec): number | undefined {
  const mtu = Number(spec.Options[mtuOption]);
  if (!Number.isSafeInteger(mtu) || mtu <= 0) return undefined;
  if (!encryptsTraffic(view) || isEncrypted(spec)) return mtu;
  const lowest = Math.min(mtu, mtuMin[spec.EnableIPv6 === true ? 'ipv6' : 'ipv4']);
  return Math.max(lowest, mtu - tunnelOverheadBytes);
}
