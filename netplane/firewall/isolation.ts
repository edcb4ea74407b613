/** Rules that keep unrelated services apart. */
import { probePort } from '../../domain/orchestration/network/swarm-ports.ts';
import { routingMarks } from '../links/routing.ts';
import type { Entries } from '../tables/ledger.ts';
import { markBits } from '../tables/row-settings.ts';
import { addressType, oneOf, protocols } from './syntax.ts';

/**
 * Drops packets between the bridges of different networks, which Engine 29 forwards. Published ports and virtual IPs are translated, and
 * packets between the subnets of one network are marked, except for replies on the ingress network. nftables cannot
 * compare two devices, so `same_bridge` pairs each with itself.
 * @param bridges a wildcard
 */
export const networkIsolation = (bridges: string): string => `
  set bridges { type ifname; }
  set same_bridge { type ifname . ifname; }
  chain separated {
    type filter hook forward priority filter - 10; policy accept;
    iifname . oifname @same_bridge accept
    ct direction reply accept
    ct status dnat accept
    meta mark & ${routingMarks.toContainer} != 0 accept
    iifname "${bridges}" oifname @bridges drop
  }`;

export const bridgeElements = (bridge: string): Entries =>
  ['ip', 'ip6'].flatMap((family) => [
    [`${family} bridges "${bridge}"`, ''] as const,
    [`${family} same_bridge "${bridge}" . "${bridge}"`, ''] as const,
  ]);

/** On proxy networks, one end of each connection is a proxy. The original address covers virtual IPs, and exempts published ports. */
export const proxyIsolation = `
  set proxied { type ipv4_addr; flags interval; }
  set proxies { type ipv4_addr; }
  chain isolated {
    type filter hook forward priority filter - 10; policy accept;
    ct original ip daddr @proxied ip daddr @proxied ip saddr != @proxies ip daddr != @proxies drop
    ip saddr @proxied ip daddr 224.0.0.0/3 drop
  }`;

/**
 * All tasks with published ports share the ingress network. They accept connections there only at the targets of these ports, at
 * those that the engine has translated, and at the port of probes.
 *
 * If a port is bound to an address or interface, its target accepts only what a node has forwarded. This node's connections are
 * translated. Those of another node come from its address, or keep the client's and have that node's mark (`marks` in ruleset.ts).
 */
export function ingressIsolation(
  family: 'ip' | 'ip6',
  bridges: readonly string[] | undefined,
): string {
  const target = `${family} daddr . meta l4proto . th dport`;
  return `
  set targets { type ${addressType[family]} . inet_proto . inet_service; }
  set bound_targets { type ${addressType[family]} . inet_proto . inet_service; }
  set node_addresses { type ${addressType[family]}; }
  chain unpublished {
    type filter hook forward priority filter - 10; policy accept;
    ct state established,related accept
    ct status dnat accept
    tcp dport ${probePort} accept
    ${target} @targets accept
    ${target} @bound_targets ${family} saddr @node_addresses accept
    ${target} @bound_targets ct mark & ${markBits.mask} == ${markBits.value} accept
    ${bridges ? `oifname ${oneOf(bridges)} meta l4proto { ${protocols.join(', ')} } drop` : ''}
  }`;
}
