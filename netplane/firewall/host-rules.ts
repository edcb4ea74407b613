/** The rules that natswarm inserts into other firewalls of the machine (host-firewall.ts). */
import { challengePort } from '../../domain/model/proxy.ts';
import { heldDns } from '../../domain/orchestration/network/container-dns.ts';
import { probePort, sealedPort } from '../../domain/orchestration/network/swarm-ports.ts';
import type { DeviceNames } from '../links/names.ts';
import { routingMarks } from '../links/routing.ts';

/** The devices that the rules match: `bridges` is a wildcard for natswarm's bridges, and `tunnel` names the WireGuard device. */
export interface Devices extends Pick<DeviceNames, 'bridges' | 'tunnel'> {
  /** Whether DNS queries are redirected to sockets that systemd keeps open while the daemon restarts. */
  readonly hasHeldDns?: boolean;
}

export type Hook = 'input' | 'output' | 'forward';

const { toContainer } = routingMarks;

/** Returns the rule that accepts every client of every published port. In the host's own tables, only the administrator adds it. */
export const clientsRule = ({ bridges }: Devices): string =>
  `oifname "${bridges}" ct status dnat accept`;

/**
 * Returns natswarm's nftables rules for each kind of chain. `sealedPort` is the VXLAN port of encrypted networks inside the WireGuard
 * tunnel, `challengePort` serves ACME challenges, and `probePort` is used to test whether a node is reachable.
 */
export function nftablesRules(
  devices: Devices,
): Readonly<Record<Hook | 'engine', readonly string[]>> {
  const { bridges, tunnel, hasHeldDns } = devices;
  const translatedFromContainers = `iifname "${bridges}" ct status dnat accept`;
  return {
    input: [
      `iifname "${bridges}" meta l4proto { tcp, udp } th dport 53 accept`,
      `iifname "${tunnel}" udp dport ${sealedPort} accept`,
      `iifname "${bridges}" tcp dport ${challengePort} accept`,
      ...(hasHeldDns
        ? [
            `iifname "${bridges}" ip daddr ${heldDns.address} meta l4proto { tcp, udp } th dport ${heldDns.port} accept`,
          ]
        : []),
    ],
    // the networks' packets, and the probes of the tunnel with their responses
    output: [
      `udp dport ${sealedPort}`,
      'icmp type destination-unreachable',
      `tcp dport ${probePort}`,
      `tcp sport ${probePort}`,
    ].map((match) => `oifname "${tunnel}" ${match} accept`),
    forward: [
      `iifname "${bridges}" oifname "${bridges}" accept`,
      translatedFromContainers,
      `oifname "${bridges}" ct direction reply ct status dnat accept`,
    ],
    // the engine decides which networks reach each other, but not which subnets of one network
    engine: [
      translatedFromContainers,
      clientsRule(devices),
      `meta mark & ${toContainer} == ${toContainer} accept`,
    ],
  };
}

/** Returns the rule for IPv6 neighbor discovery, which input chains filter, unlike ARP. Containers need it to find their IPv6 gateway. */
export const neighborDiscovery = ({ bridges }: Devices): string =>
  `iifname "${bridges}" icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept`;

/** Returns the iptables input rules that are needed with every engine: for the tunnel and for ACME challenges. */
export const toDaemon = ({ bridges, tunnel }: Devices): readonly string[] => [
  `-i ${tunnel} -p udp -m udp --dport ${sealedPort} -j ACCEPT`,
  `-i ${bridges.replace('*', '+')} -p tcp -m tcp --dport ${challengePort} -j ACCEPT`,
];

/**
 * Returns the input rules for the DNS sockets that systemd holds. Like the rules for port 53 beside an engine, they are added to any
 * INPUT chain, because a chain may drop packets in ways that natswarm does not recognize.
 */
export const toHeldDns = ({ bridges, hasHeldDns }: Devices): readonly string[] =>
  (hasHeldDns ? ['udp', 'tcp'] : []).map(
    (name) =>
      `-d ${heldDns.address}/32 -i ${bridges.replace('*', '+')} -p ${name} -m ${name} --dport ${heldDns.port} -j ACCEPT`,
  );

/** Returns natswarm's iptables rules for each hook. They are written as `iptables -S` prints them, so that they can be recognized. */
export function iptablesRules(devices: Devices): Readonly<Record<Hook, readonly string[]>> {
  const all = devices.bridges.replace('*', '+');
  return {
    input: [
      ...['udp', 'tcp'].map((name) => `-i ${all} -p ${name} -m ${name} --dport 53 -j ACCEPT`),
      ...toDaemon(devices),
    ],
    output: [
      `udp -m udp --dport ${sealedPort}`,
      'icmp -m icmp --icmp-type 3',
      `tcp -m tcp --dport ${probePort}`,
      `tcp -m tcp --sport ${probePort}`,
    ].map((match) => `-o ${devices.tunnel} -p ${match} -j ACCEPT`),
    forward: [
      `-i ${all} -o ${all} -j ACCEPT`,
      ...['-i', '-o'].map((way) => `${way} ${all} -m conntrack --ctstate DNAT -j ACCEPT`),
    ],
  };
}
