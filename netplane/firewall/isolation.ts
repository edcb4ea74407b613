/** Rules for the networks that unrelated services share. */
import { probePort } from '../../domain/network/swarm-ports.ts';
import { addressType, oneOf, protocols } from './syntax.ts';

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
 */
export const ingressIsolation = (
  family: 'ip' | 'ip6',
  bridges: readonly string[] | undefined,
): string => `
  set targets { type ${addressType[family]} . inet_proto . inet_service; }
  chain unpublished {
    type filter hook forward priority filter - 10; policy accept;
    ct state established,related accept
    ct status dnat accept
    tcp dport ${probePort} accept
    ${family} daddr . meta l4proto . th dport @targets accept
    ${bridges ? `oifname ${oneOf(bridges)} meta l4proto { ${protocols.join(', ')} } drop` : ''}
  }`;
