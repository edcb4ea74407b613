import { markBits } from '../tables/row-settings.ts';

/*
 * Routes to containers on the cluster's networks are in a separate routing table, so that a network's subnet never hides other
 * machines. The table applies only to packets that natswarm's rules have marked, and to those without another route (a machine
 * without a default route selects the route before it marks the packet).
 */

/** Higher than the numbers that users and VPNs choose. */
export const routingTable = Number(markBits.value);

/** One bit each; other bits are unchanged, because Kubernetes, Tailscale, wg-quick and others use the same mark. */
export const routingMarks = {
  /** For packets to a container on the cluster's networks. */
  toContainer: '0x1000',
  /** For connections that a container has begun. */
  byContainer: '0x2000',
} as const;

export interface RoutingRule {
  readonly priority: number;
  readonly table: string;
}

/** After the machine's local table, and before rules of VPNs with explicit priorities. */
const frontMax = 1_000;
/** After the table `default`, which is the last one of every machine. */
const lastPriority = 40_000;
const mark = `fwmark ${routingMarks.toContainer}/${routingMarks.toContainer}`;

/**
 * Returns the `ip` commands that correct the rules. A VPN without explicit priorities inserts its rules first and would take the
 * marked packets: then natswarm's rule moves before them again.
 */
export function ruleLines(found: readonly RoutingRule[], isNeeded: boolean): readonly string[] {
  const table = String(routingTable);
  const installed = found.filter((rule) => rule.table === table).map(({ priority }) => priority);
  // The rule with priority 0 is the kernel's rule for the local table, which stays first.
  const foreignRules = found.filter((rule) => rule.table !== table && rule.priority !== 0);
  const beforeForeignRules = Math.min(frontMax, ...foreignRules.map((rule) => rule.priority - 1));
  const frontPriority = Math.max(1, beforeForeignRules);

  // There are two rules: one for marked packets, ahead of all other programs' rules, and a last one for packets without another route.
  const selectorByPriority = new Map<number, string>();
  if (isNeeded) selectorByPriority.set(frontPriority, `${mark} `).set(lastPriority, '');

  const lines: string[] = [];
  // systemd-networkd removes other programs' rules unless they have `protocol kernel`.
  for (const [priority, selector] of selectorByPriority)
    if (!installed.includes(priority))
      lines.push(`rule add ${selector}priority ${priority} table ${table} protocol kernel`);
  for (const priority of installed)
    if (!selectorByPriority.has(priority))
      lines.push(`rule del priority ${priority} table ${table}`);
  return lines;
}
