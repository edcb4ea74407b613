import { contains, parseAddress, parseNetwork } from '../address.ts';
import type { Finding } from '../model/finding.ts';
import type { NodeRow } from '../model/network-rows.ts';
import { listed } from '../words.ts';

/** Ranges that the Internet does not route, from IANA's special-purpose address registries. */
const localRanges = [
  ['10.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16', 'fc00::/7'], // private
  ['100.64.0.0/10'], // carrier-grade NAT, and VPNs such as Tailscale
  ['127.0.0.0/8', '169.254.0.0/16', '::/127', 'fe80::/10'], // loopback and link-local
  ['192.0.2.0/24', '198.51.100.0/24', '203.0.113.0/24', '2001:db8::/32'], // documentation
  ['0.0.0.0/8', '192.0.0.0/24', '198.18.0.0/15', '240.0.0.0/4'], // reserved
]
  .flat()
  .flatMap((cidr) => parseNetwork(cidr) ?? []);

function isPublic(text: string): boolean {
  const address = parseAddress(text);
  return address !== undefined && !localRanges.some((range) => contains(range, address));
}

/**
 * Reports whether the swarm encrypts its traffic. It warns if not, and nodes reach each other at a public address.
 * @param self ID of the node that is examined
 */
export function exposureFinding(
  nodes: readonly Pick<NodeRow, 'id' | 'addr' | 'encryptsTraffic' | 'wireguardKey'>[],
  self: string,
): Finding {
  const check = { id: 'traffic-encryption', of: 'traffic between nodes' };
  const own = nodes.find(({ id }) => id === self);
  if (own?.encryptsTraffic && own.wireguardKey === undefined)
    return {
      ...check,
      verdict: 'bad',
      said: 'the swarm encrypts it, but this node has no WireGuard, so it is cut off from all overlay networks',
      todo: 'install wireguard-tools, and wireguard-go if the kernel has no WireGuard. Then restart natswarm',
    };
  if (own?.encryptsTraffic)
    return { ...check, verdict: 'ok', said: 'encrypted on all overlay networks' };
  const said = 'not encrypted, except on networks with the option "encrypted"';
  const exposed = nodes.map(({ addr }) => addr).filter(isPublic);
  if (nodes.length < 2 || exposed.length === 0) return { ...check, verdict: 'ok', said };
  return {
    ...check,
    verdict: 'warning',
    said: `${said}, and nodes use public addresses: ${listed(exposed.toSorted())}`,
    todo: 'run "natswarm swarm encrypt"',
  };
}
