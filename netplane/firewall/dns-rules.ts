import { heldDns } from '../../domain/orchestration/network/container-dns.ts';

/* nftables rules for containers' DNS queries. The "held" sockets are the DNS sockets that systemd keeps open while the daemon restarts. */

const dnsZone = `ct original zone set ${heldDns.port}`;

/** A transaction that changes nothing, and fails on a kernel without conntrack zones. */
export const zoneProbe = `table ip natswarm_probe { chain probe { ${dnsZone}; }; }
delete table ip natswarm_probe`;

/**
 * Redirects queries for any gateway to the held sockets, which accept nothing else. Proxies keep one UDP socket open, and the kernel keeps
 * its first translation. In a conntrack zone of their own, such flows start anew whenever these rules are added or removed.
 */
export const heldDnsRules = (bridges: string, hasZones = false): string => `
  chain dns_redirect {
    type nat hook prerouting priority dstnat - 6; policy accept;
    iifname "${bridges}" ip daddr @gateways meta l4proto { tcp, udp } th dport 53 dnat to ${heldDns.address}:${heldDns.port}
  }
  chain dns_direct {
    type filter hook prerouting priority raw; policy accept;
    ip daddr ${heldDns.address} drop
    ${hasZones ? `iifname "${bridges}" ip daddr @gateways udp dport 53 ${dnsZone}` : ''}
  }`;

/** Queries wait this long for a restart of the daemon. glibc gives up after the same time. */
const restartS = 10;

/**
 * Returns rules for a container's own network namespace. They reject its queries to the gateway once it is disconnected from that
 * network, and after the daemon has been stopped for longer than a restart takes.
 */
export const bypassRules = (gateway: string, daemon: 'running' | 'stopping'): string => `
add table ip natswarm_dns
delete table ip natswarm_dns
table ip natswarm_dns {
  set answering {
    type ipv4_addr; flags timeout;
    elements = { ${gateway} ${daemon === 'stopping' ? `timeout ${restartS}s` : ''} }
  }
  chain queries {
    type filter hook output priority filter; policy accept;
    ip daddr != ${gateway} accept
    rt ip nexthop @answering accept
    udp dport 53 reject
    tcp dport 53 reject with tcp reset
  }
}`;
