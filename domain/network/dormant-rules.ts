// Before 0.5, natswarm's ACCEPT rules could precede the user's rules in DOCKER-USER. An upgrade puts those dormant rules in force.

import type { PortConfig } from '../model/spec.ts';

export interface ServerRules {
  readonly name: string;
  /** The bypassed rules that can block packets, as commands. */
  readonly rules: readonly string[];
}

export interface ServicePorts {
  readonly Spec: { readonly Name?: string };
  readonly Endpoint?: { readonly Ports?: readonly PortConfig[] };
}

/** Returns the lines of a warning that lists the dormant rules, and the published ports that they may close. */
export function dormantRulesWarning(
  servers: readonly ServerRules[],
  services: readonly ServicePorts[],
): readonly string[] {
  const ports = services.flatMap(({ Spec, Endpoint }) =>
    (Endpoint?.Ports ?? []).map((port) => `  ${Spec.Name}: ${portText(port)}`),
  );
  return [
    'warning: the installed natswarm bypasses these firewall rules, and the upgrade puts them in force:',
    ...servers.flatMap(({ name, rules }) => rules.map((rule) => `  ${name}: ${rule}`)),
    ...(ports.length > 0 ? ['They may block clients of these published ports:', ...ports] : []),
    'They also apply between the subnets of an overlay network. See docs/upgrades.md#dormant-firewall-rules.',
  ];
}

/** Includes the target port, because that is what `--dport` matches in DOCKER-USER. */
const portText = ({ PublishedPort, TargetPort, Protocol }: PortConfig): string =>
  `${PublishedPort || '*'}->${TargetPort}/${Protocol}`;
