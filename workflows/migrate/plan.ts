import { counted } from '../../domain/common/words.ts';
import { columns } from '../../lib/columns.ts';
import type { ApiNode, ApiService } from '../../domain/model/docker-api.ts';
import type { FoundSwarm } from './found.ts';
import { fittingNodes, isPresent, type ServiceHold } from './hold.ts';
import { hostnameOf } from '../../domain/model/api-node.ts';
import type { Translation } from './translate.ts';

/** Describes what would be moved, in which order, and what stops meanwhile. */
export function planLines(
  found: FoundSwarm,
  { moved, refused, remarks }: Translation,
  holds: readonly ServiceHold[],
): readonly string[] {
  const order = orderOf(found.nodes).map(hostnameOf);
  const volumes = moved.Volumes?.length ?? 0;
  const all = [
    counted(moved.Services.length, 'service'),
    counted(moved.Networks.length, 'network'),
    counted(moved.Secrets.length, 'secret'),
    counted(moved.Configs.length, 'config'),
    ...(volumes > 0 ? [counted(volumes, 'volume')] : []),
  ];
  const rows = found.services.map((service) => [
    service.Spec.Name,
    nodesOf(service, found).join(', ') || '-',
    downtimeText(service, found, holds),
  ]);
  return [
    `To move: ${all.join(', ')}.`,
    `Nodes, in this order: ${order.join(', ')}.`,
    '',
    ...columns([['SERVICE', 'RUNS ON', 'STANDS STILL'], ...rows]),
    ...section(
      'Kept on the nodes that have their data, by constraints:',
      holds.filter(({ isTemporary }) => !isTemporary).map(holdLine),
    ),
    ...section(
      'Kept on their nodes until you release them, because a role change would move them:',
      holds.filter(({ isTemporary }) => isTemporary).map(holdLine),
    ),
    ...section('Otherwise than before:', remarks),
    ...section('Refused by natswarm:', refused),
  ];
}

const holdLine = ({ service, constraints }: ServiceHold): string =>
  `${service.Spec.Name}: ${constraints.join(', ')}`;

const section = (title: string, lines: readonly string[]): readonly string[] =>
  lines.length === 0 ? [] : ['', title, ...lines.map((line) => `  ${line}`)];

/** Returns the nodes in the order in which to switch them: workers first, the leader last. */
export const orderOf = (nodes: readonly ApiNode[]): readonly ApiNode[] =>
  nodes
    .filter(isPresent)
    .sort((a, b) => rankOf(a) - rankOf(b) || hostnameOf(a).localeCompare(hostnameOf(b)));

function rankOf({ Spec, ManagerStatus }: ApiNode): number {
  if (Spec.Role === 'worker') return 0;
  return ManagerStatus?.Leader === true ? 2 : 1;
}

/** Returns the sorted hostnames of the nodes that have a task of the service. */
function nodesOf({ ID }: ApiService, { tasks, nodes }: FoundSwarm): readonly string[] {
  const ids = new Set(
    tasks.filter(({ ServiceID }) => ServiceID === ID).map(({ NodeID }) => NodeID),
  );
  return nodes
    .filter((node) => ids.has(node.ID))
    .map(hostnameOf)
    .sort();
}

/** Describes when a service is down during the migration. */
function downtimeText(
  service: ApiService,
  found: FoundSwarm,
  holds: readonly ServiceHold[],
): string {
  const { Mode } = service.Spec;
  const hostnames = nodesOf(service, found);
  if (Mode.ReplicatedJob ?? Mode.GlobalJob) return 'is a job';
  if (hostnames.length === 0) return 'does not run';
  if (Mode.Global) return 'on each node while that one is switched';
  const allowedNodes =
    holds.find((hold) => hold.service === service)?.nodes ??
    fittingNodes(service, found.nodes).map(hostnameOf);
  const [first] = orderOf(found.nodes).map(hostnameOf);
  // A service is down if only one node may run it, or if it runs only on the first node to switch. Otherwise the new swarm starts it
  // while the old swarm still runs it on other nodes.
  const hasDowntime =
    allowedNodes.length === 1 || (hostnames.length === 1 && hostnames[0] === first);
  return hasDowntime ? `while ${hostnames.join(', ')} is switched` : 'no, served by other nodes';
}
