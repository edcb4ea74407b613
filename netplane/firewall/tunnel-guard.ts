import { probePort, sealedPort } from '../../domain/orchestration/network/swarm-ports.ts';
import { echoRule } from '../links/echo.ts';
import { probeLength } from '../links/tunnel-probe.ts';
import { tunnelSubnet } from '../../domain/orchestration/network/encryption.ts';
import type { Machine } from '../ports.ts';

const table = 'table ip tunnel_natswarm';
const removal = `add ${table}\ndelete ${table}\n`;

/**
 * These rules have a table of their own, because a node without networks needs them too, and because a downgraded daemon must keep
 * the chain `leaks`. It drops the VXLAN packets of encrypted networks (`sealedPort`) that would leave outside the WireGuard tunnel.
 * `knocks` responds to other nodes' TCP probes with a reset, which shows them that the tunnel works. `probes` comes after all other
 * firewalls, so that a UDP probe is answered only where the networks' packets would arrive.
 */
const rules = (tunnel: string): string => `${table} {
  chain leaks {
    type filter hook output priority filter - 10; policy accept;
    oifname != { "lo", "${tunnel}" } udp dport ${sealedPort} drop
  }
  chain knocks {
    type filter hook input priority filter - 10; policy accept;
    iifname "${tunnel}" tcp dport ${probePort} reject with tcp reset
  }
  chain probes {
    type filter hook input priority 10000; policy accept;
    iifname "${tunnel}" udp dport ${sealedPort} udp length ${probeLength} reject with icmp type prot-unreachable
    iifname "${tunnel}" ${echoRule(sealedPort)}
  }
}`;

/** Without the tunnel's device, its packets would take the default route. Unlike a rule, this route survives a firewall reload. */
const route = `unreachable ${tunnelSubnet} proto kernel`;

/** Keeps the packets of encrypted networks from leaving in plain text, and responds to the probes of other nodes. */
export async function guardTunnel(
  machine: Pick<Machine, 'ip' | 'nft'>,
  tunnel: string,
): Promise<void> {
  await Promise.all([machine.ip([`route replace ${route}`]), machine.nft(removal + rules(tunnel))]);
}

export async function unguardTunnel(machine: Pick<Machine, 'ip' | 'nft'>): Promise<void> {
  // deleting a missing route is an error
  const lines = [`route replace ${route}`, `route del ${route}`];
  await Promise.all([machine.ip(lines), machine.nft(removal)]);
}
