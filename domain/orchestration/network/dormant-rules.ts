// natswarm accepted clients of published ports before the user's rules saw them: until 0.4 in DOCKER-USER, and until 0.6 in the forward chains of
// nftables. An upgrade puts those dormant rules in force.

import type { PortConfig } from '../../model/spec.ts';

export interface ServerRules {
  readonly name: string;
  /** The bypassed rules that can block packets, each after the name of its program. */
  readonly rules: readonly string[];
}

export interface ServicePorts {
  readonly Spec: { readonly Name?: string };
  readonly Endpoint?: { readonly Ports?: readonly PortConfig[] };
}

const nftablesRemedy =
  'To keep the ports open to all clients, first insert this rule into each of those nftables chains, and save it: oifname "ns-*" ct status dnat accept';

/** Returns the lines of a warning that lists the dormant rules, and the published ports that they may close. */
export function dormantRulesWarning(
  servers: readonly ServerRules[],
  services: readonly ServicePorts[],
): readonly string[] {
  const ports = services.flatMap(({ Spec, Endpoint }) =>
    (Endpoint?.Ports ?? []).map((port) => `  ${Spec.Name}: ${portText(port)}`),
  );
  const has = (program: RegExp): boolean =>
    servers.some(({ rules }) => rules.some((rule) => program.test(rule)));
  return [
    'warning: the installed natswarm bypasses these firewall rules, and the upgrade puts them in force:',
    ...servers.flatMap(({ name, rules }) => rules.map((rule) => `  ${name}: ${rule}`)),
    ...(ports.length > 0 ? ['They may block clients of these published ports:', ...ports] : []),
    ...(has(/^ip/)
      ? ['Those of iptables also apply between the subnets of an overlay network.']
      : []),
    ...(has(/^nft/) ? [nftablesRemedy] : []),
    'See docs/upgrades.md#dormant-firewall-rules.',
  ];
}

/** Formats a published port. It includes the target port, because that is what `--dport` matches in DOCKER-USER. */
const portText = ({ PublishedPort, TargetPort, Protocol }: PortConfig): string =>
  `${PublishedPort || '*'}->${TargetPort}/${Protocol}`;
