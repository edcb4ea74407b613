import { limits } from '../../common/limits.ts';
import type { Node } from '../../model/objects.ts';
import type { TunnelProblem, TunnelReport } from '../../model/tunnel.ts';
import { hostOfNode } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { tunnelSubnet } from './encryption.ts';
import { wireguardPort } from './swarm-ports.ts';

/** Plans and evaluates the check that all nodes can reach each other through the WireGuard tunnel. */

/** Marks a node that `node add` has paused. A later run of the command resumes only marked nodes, never a node that the user paused. */
export const uncheckedLabel = 'tunnel.unchecked';

/** Why a node cannot encrypt, worded to follow the node's name, and the remedy. */
export interface Obstacle {
  readonly what: string;
  readonly remedy: string;
}

const obstacles = {
  down: {
    what: 'is down',
    remedy: 'Start each node that is down, or remove it with "docker node rm".',
  },
  noKey: {
    what: 'has no WireGuard',
    remedy:
      'Install wireguard-tools there, and wireguard-go if the kernel has no WireGuard. Then run "systemctl restart natswarm".',
  },
  noAddress: {
    what: 'has no address in the tunnel',
    remedy: 'Wait for the leader to allocate one. If none is free, remove unused nodes.',
  },
  silent: {
    what: 'did not respond',
    remedy: 'Run "natswarm doctor" on that node, and try again.',
  },
} as const satisfies Readonly<Record<string, Obstacle>>;

/**
 * A firewall blocks the tunnel. Nodes add accept rules to their output chains, but these have no effect in a table that another program
 * owns, or behind a rule that was added later.
 */
export const blockedOutput: Obstacle = {
  what: `has a firewall that blocks outgoing packets to the tunnel's addresses (${tunnelSubnet})`,
  remedy: `Run "iptables -I OUTPUT -o nsw0 -d ${tunnelSubnet} -j ACCEPT" on that node, and save the rule. With nftables, insert "oifname nsw0 accept" into the output chain instead, through the program that owns its table.`,
};

/** Returns what the state shows to be wrong with a node for an encrypted swarm. */
export function obstacleOf(node: Node): Obstacle | undefined {
  if (node.status.state !== 'ready') return obstacles.down;
  if (node.description?.wireguardKey === undefined) return obstacles.noKey;
  return node.mesh === undefined ? obstacles.noAddress : undefined;
}

const problemOf = (view: View, id: string, { what, remedy }: Obstacle): TunnelProblem => ({
  NodeIDs: [id],
  Message: `${hostOfNode(view, id)} ${what}`,
  Remedy: remedy,
});

/** Returns a problem for each node that cannot use the tunnel, as far as the stored state shows without probes. */
export const unfitNodes = (view: View): readonly TunnelProblem[] =>
  [...view.list('node')].flatMap((node) => {
    const obstacle = obstacleOf(node);
    return obstacle ? problemOf(view, node.id, obstacle) : [];
  });

/**
 * Returns the nodes that each node should probe. A node with an empty list is included, because it must open its tunnel for the others.
 * @param from limits the check to the tunnels of this node
 */
export function planProbes(view: View, from?: string): ReadonlyMap<string, readonly string[]> {
  const fit = [...view.list('node')].filter((node) => !obstacleOf(node)).map(({ id }) => id);
  const peersOf = (id: string): readonly string[] =>
    from === undefined || from === id ? fit.filter((other) => other !== id) : [];
  return new Map(fit.map((id) => [id, peersOf(id)]));
}

/**
 * Returns the problems that the probes have found. The path between two nodes is blamed only if both have opened their tunnels.
 * @param reports by node; undefined for a node that did not respond
 */
export function probeProblems(
  view: View,
  reports: ReadonlyMap<string, TunnelReport | undefined>,
): readonly TunnelProblem[] {
  const problems: TunnelProblem[] = [];
  const unreachableByNode = new Map<string, readonly string[]>();
  for (const [id, report] of reports) {
    const obstacle = obstacleIn(report);
    if (obstacle) problems.push(problemOf(view, id, obstacle));
    else if (report) unreachableByNode.set(id, report.unreachable);
  }
  return [...problems, ...blockedPaths(view, unreachableByNode)];
}

/** Returns why a node could not probe the others, or undefined if it has opened its tunnel. */
function obstacleIn(report: TunnelReport | undefined): Obstacle | undefined {
  if (report === undefined) return obstacles.silent;
  if (report.isOutputBlocked) return blockedOutput;
  if (report.error === undefined) return undefined;
  return {
    what: `cannot open the tunnel: ${report.error}`,
    remedy: `Check that no other program there uses UDP port ${wireguardPort}, and run "natswarm doctor" on that node.`,
  };
}

/**
 * Returns one problem for each pair of nodes between which a probe has failed.
 * @param unreachableByNode for each node that has opened its tunnel, the peers that it could not reach
 */
function blockedPaths(
  view: View,
  unreachableByNode: ReadonlyMap<string, readonly string[]>,
): readonly TunnelProblem[] {
  const byPair = new Map<string, TunnelProblem>();
  for (const [id, unreachable] of unreachableByNode)
    for (const peer of unreachable) {
      if (peer === id || !unreachableByNode.has(peer)) continue;
      const pair = [id, peer].toSorted();
      if (byPair.size < limits.tunnelProblemsMax) byPair.set(pair.join(), blockedPath(view, pair));
    }
  return [...byPair.values()];
}

export const portRemedy = (port: number): string =>
  `Allow UDP port ${port} between the nodes in their firewalls and the provider's.`;
export const tunnelRemedy = `${portRemedy(wireguardPort)} Firewalls must also accept packets on the device nsw0.`;

function blockedPath(view: View, NodeIDs: readonly string[]): TunnelProblem {
  const names = NodeIDs.map((id) => hostOfNode(view, id)).toSorted();
  return {
    NodeIDs,
    Message: `the tunnel does not pass between ${names.join(' and ')}`,
    Remedy: tunnelRemedy,
  };
}

/** The maximum number of problems listed for one remedy. */
const listedMax = 20;

/** Formats problems as indented lines, with each remedy once. */
export const problemLines = (problems: readonly TunnelProblem[]): readonly string[] =>
  [...Map.groupBy(problems, ({ Remedy }) => Remedy)].flatMap(([remedy, alike]) => [
    ...alike
      .map(({ Message }) => `  ${Message}`)
      .toSorted()
      .slice(0, listedMax),
    ...(alike.length > listedMax ? [`  and ${alike.length - listedMax} more`] : []),
    `  → ${remedy}`,
  ]);
