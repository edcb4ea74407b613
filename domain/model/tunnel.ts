/** How a node sends the traffic of networks without their own `encrypted` option. */
export const trafficModes = ['encrypted', 'unencrypted', 'switching'] as const;
export type TrafficMode = (typeof trafficModes)[number];

/** What a node has found out about its WireGuard tunnel. */
export interface TunnelReport {
  /** Why it cannot open the tunnel. */
  readonly error?: string;
  /** IDs of the nodes that did not respond to its probes. */
  readonly unreachable: readonly string[];
  /** Its own firewall refuses to send packets into the tunnel. Absent before 0.6. */
  readonly isOutputBlocked?: boolean;
}

/** Something that keeps a node, or a pair of nodes, from encrypting traffic. */
export interface TunnelProblem {
  readonly NodeIDs: readonly string[];
  readonly Message: string;
  readonly Remedy: string;
}
