import { limits } from '../../common/limits.ts';
import type { Node } from '../../model/objects.ts';
import type { SilentPeers } from '../../orchestration/network/data-paths.ts';
import { wireguardPort } from '../../orchestration/network/swarm-ports.ts';
import { portRemedy, tunnelRemedy } from '../../orchestration/network/tunnel-checks.ts';
import { isRebooting } from '../../spec/labels/reboot.ts';
import { hostOfNode } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { counted, listed } from '../../common/words.ts';
import { type Found, namesMax } from './problem.ts';

type Pair = readonly [string, string];

/** Reports whether the node's last description is current. */
const isReporting = (node: Node | undefined): node is Node =>
  node?.status.state === 'ready' && node.stoppedAt === undefined && !isRebooting(node);

/**
 * Returns the pairs of nodes that both report the other as not responding to probes. A firewall that blocks only A to B still makes both
 * nodes report, because it drops A's probes and also A's replies to B's probes. A one-sided report is ignored: the peer may only have
 * been away, and a single faulty node must not raise problems about the other nodes.
 */
function silentPairs(view: View, field: keyof SilentPeers): readonly Pair[] {
  const silentOf = (node?: Node): readonly string[] =>
    (isReporting(node) && node.description?.[field]) || [];
  return [...view.list('node')].flatMap((node) =>
    [...new Set(silentOf(node))]
      .filter((peerId) => node.id < peerId && silentOf(view.node(peerId)).includes(node.id))
      .map((peerId): Pair => [node.id, peerId]),
  );
}

function pathProblem(view: View, pairs: readonly Pair[], port: number, remedy: string): Found[] {
  if (pairs.length === 0) return [];
  const namesOf = (ids: readonly string[]): string[] =>
    ids.map((id) => hostOfNode(view, id)).sort();
  const ids = [...new Set(pairs.flat())].sort();
  const links = pairs.map((pair) => namesOf(pair).join('–')).sort();
  const affected = pairs.length === 1 ? '' : `Affected: ${listed(links, namesMax)}. `;
  return [
    {
      kind: 'data-path-blocked',
      name: ids.length > namesMax ? counted(ids.length, 'node') : listed(namesOf(ids), namesMax),
      what: `cannot exchange overlay traffic on port ${port}/udp`,
      why: `${affected}Their containers keep running, but do not reach each other. ${remedy}`,
      ids,
      subjects: pairs
        .slice(0, limits.tunnelProblemsMax)
        .map((pair) => `data-path-blocked/${[port, ...pair].join('/')}`),
    },
  ];
}

/** Finds nodes that cannot set up their overlay networks, and paths between nodes that carry no traffic. */
export function networkProblems(view: View): readonly Found[] {
  const dataPort = view.cluster()?.dataPathPort ?? 0;
  const failing = [...view.list('node')]
    .filter(isReporting)
    .flatMap(({ id, description }): Found[] =>
      description?.networkError
        ? [
            {
              kind: 'network-failing',
              name: hostOfNode(view, id),
              what: 'cannot set up its overlay networks',
              why: description.networkError.replace(/\.?$/, '.'),
              ids: [id],
            },
          ]
        : [],
    );
  return [
    ...failing,
    ...pathProblem(view, silentPairs(view, 'silentPeers'), dataPort, portRemedy(dataPort)),
    ...pathProblem(view, silentPairs(view, 'silentTunnelPeers'), wireguardPort, tunnelRemedy),
  ];
}

/** Returns the IDs of the two nodes in `port/node/node`, which is the ID in a `data-path-blocked` subject. */
export const endsOfPath = (path: string): readonly string[] => path.split('/').slice(1);

/**
 * Reports whether it is too early to call a blocked path recovered: one end is away, or still reports the other as silent.
 * After a restart, a daemon needs a minute to report a path again.
 */
export function isPathUndecided(view: View, path: string): boolean {
  const ends = endsOfPath(path);
  const nodes = ends.flatMap((id) => view.node(id) ?? []);
  const reportsOther = ({ description }: Node): boolean =>
    [description?.silentPeers, description?.silentTunnelPeers].some((silent) =>
      silent?.some((id) => ends.includes(id)),
    );
  return nodes.length === 2 && nodes.some((node) => !isReporting(node) || reportsOther(node));
}
