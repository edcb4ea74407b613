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
const last = 40_000;
const mark = `fwmark ${routingMarks.toContainer}/${routingMarks.toContainer}`;

/**
 * Returns the `ip` commands that correct the rules. A VPN without explicit priorities inserts its rules first and would take the
 * marked packets: then natswarm's rule moves before them again.
 */
export function ruleLines(found: readonly RoutingRule[], isNeeded: boolean): readonly string[] {
  const table = String(routingTable);
  const own = found.filter((rule) => rule.table === table).map(({ priority }) => priority);
  const others = found.flatMap((rule) =>
    rule.table === table || rule.priority === 0 ? [] : [rule.priority],
  );
  // There are two rules: one for marked packets, ahead of all other programs' rules, and a last one for packets without another route.
  const front = Math.max(1, Math.min(frontMax, ...others.map((priority) => priority - 1)));
  const wanted = new Map(isNeeded ? [[front, `${mark} `] as const, [last, ''] as const] : []);
  // `protocol kernel`: systemd-networkd removes other programs' rules
  return [
    ...[...wanted]
      .filter(([priority]) => !own.includes(priority))
      .map(
        ([priority, what]) => `rule add ${what}priority ${priority} table ${table} protocol kernel`,
      ),
    ...own
      .filter((priority) => !wanted.has(priority))
      .map((priority) => `rule del priority ${priority} table ${table}`),
  ];
}
