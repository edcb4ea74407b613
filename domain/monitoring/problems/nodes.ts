import { majorityOf } from '../../common/majority.ts';
import { isHome } from '../../store/homes.ts';
import { dataPathsOf } from '../../orchestration/volume-placement/bound-data.ts';
import { isRebooting } from '../../spec/labels/reboot.ts';
import { countsForQuorum, isVoter, placedManagers } from '../../managers/membership/form.ts';
import { nodeNameOf } from '../../model/node-names.ts';
import { isOutdated } from '../../model/node-state.ts';
import type { Node, Task } from '../../model/objects.ts';
import { isNodeUp } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { isTerminal, isWanted } from '../../common/task-state.ts';
import {
  isDirectory,
  volumeDisplayName,
} from '../../orchestration/volume-placement/directories.ts';
import { counted, listed } from '../../common/words.ts';
import { type Found, namesMax, problemGraceMs } from './problem.ts';

/** Nodes that were lost within this time have one cause, ms. */
const togetherMs = 1_000;

type Kind = Extract<Found['kind'], 'manager-unreachable' | 'node-down' | 'node-resting'>;
interface Lost {
  readonly kind: Kind;
  readonly since: number;
  readonly node: Node;
}

/** Finds nodes that are down, unknown or flapping. A drained node was taken out on purpose, unless it is a manager or is being rebooted. */
export function nodeProblems(view: View, now: number): readonly Found[] {
  const lost = [...view.list('node')].flatMap((node): Lost[] => {
    const kind = kindOf(node, now);
    return kind === undefined ? [] : [{ kind, since: sinceOf(node), node }];
  });
  const groups: (readonly [Lost, ...Lost[]])[] = [];
  for (const one of lost.sort((a, b) => a.since - b.since)) {
    const i = groups.findIndex(([first]) => isTogether(first, one));
    const group = groups[i];
    if (group === undefined) groups.push([one]);
    else groups[i] = [...group, one];
  }
  return groups.map((group) => problemOf(view, group));
}

/** Reports whether two nodes share one problem: they were lost in the same way at about the same time, or both need an upgrade. */
const isTogether = (a: Lost, b: Lost): boolean =>
  a.kind === b.kind &&
  a.node.status.state === b.node.status.state &&
  isOutdated(a.node) === isOutdated(b.node) &&
  (isOutdated(a.node) || b.since - a.since <= togetherMs);

/** Returns the kind of the node's problem, or undefined if it has no problem. `node-resting` means that the node is flapping. */
function kindOf(node: Node, now: number): Kind | undefined {
  const { spec, status, manager, stoppedAt, restUntil = 0 } = node;
  if (manager?.reachability === 'unreachable') return 'manager-unreachable';
  if (isOutdated(node)) return 'node-down';
  if (spec.Availability === 'drain' && !isRebooting(node)) return undefined;
  // Until `restUntil`, the scheduler avoids a node that is flapping.
  if (status.state === 'ready') return restUntil > now ? 'node-resting' : undefined;
  // a daemon that restarts, and a node that joins, need a moment
  const isBrief = status.state !== 'down' || stoppedAt !== undefined;
  return isBrief && now - sinceOf(node) < problemGraceMs ? undefined : 'node-down';
}

/** Returns when the node's problem began: when its daemon or engine stopped, or else its last outage, or else its last change. */
const sinceOf = ({ stoppedAt, engineAwaySince, status, outages, meta }: Node): number =>
  stoppedAt ??
  engineAwaySince ??
  (status.state === 'unknown' ? undefined : outages?.at(-1)?.at) ??
  meta.updatedAt;

function problemOf(view: View, group: readonly [Lost, ...Lost[]]): Found {
  const [{ kind, since, node }] = group;
  const needsUpgrade = isOutdated(node);
  const nodes = group.map((lost) => lost.node);
  const names = nodes.map((each) => nodeNameOf(each, 'hostname') || each.id).sort();
  const isOne = nodes.length === 1;
  const verbs: Readonly<Record<Kind, string>> = {
    'manager-unreachable': isOne ? 'is unreachable' : 'are unreachable',
    'node-down': `${isOne ? 'is' : 'are'} ${node.status.state}`,
    'node-resting': isOne ? 'is flapping' : 'are flapping',
  };
  const why = needsUpgrade ? upgradeAdvice(isOne) : whyOf(view, kind, nodes, node);
  const noun = kind === 'manager-unreachable' ? 'manager' : 'node';
  return {
    kind,
    name: isOne ? listed(names) : counted(nodes.length, noun),
    what: needsUpgrade ? `${isOne ? 'needs' : 'need'} an upgrade` : verbs[kind],
    since,
    why: `${isOne ? '' : `${listed(names, namesMax)}. `}${why}`,
    ...(!isOne && { next: 'docker node ls' }),
    ids: nodes.map(({ id }) => id),
  };
}

const upgradeAdvice = (isOne: boolean): string =>
  `natswarm there is too old for the managers. Containers keep running, but are not updated or restarted. Run natswarm node upgrade, or upgrade ${isOne ? 'this node' : 'these nodes'} by hand.`;

/**
 * Returns the cause and the remedy for nodes that were lost together.
 * @param first The node whose state stands for all of `nodes`.
 */
function whyOf(view: View, kind: Kind, nodes: readonly Node[], first: Node): string {
  if (kind === 'manager-unreachable') {
    const voters = placedManagers(view).filter(isVoter);
    const up = voters.filter(countsForQuorum).length;
    // a manager on a slow disk misses heartbeats although it runs
    const remedy =
      first.status.state !== 'down' && first.stoppedAt === undefined
        ? 'Run natswarm doctor on the others to check their disks and network.'
        : 'Start the others, or demote them.';
    return `${up} of ${voters.length} managers are reachable; quorum requires ${majorityOf(voters.length)}. ${remedy}`;
  }
  if (kind === 'node-resting')
    return `Disconnected ${first.outages?.length ?? 0} times within a few minutes, so new tasks prefer other nodes for now. Check its network and power.`;
  if (isRebooting(first))
    return 'It has not returned from natswarm node reboot. Check its console, and then run that command again.';
  if (first.engineAwaySince !== undefined)
    return 'Docker Engine is not responding. Start it on that node.';
  if (first.stoppedAt !== undefined) return 'natswarm was stopped. Start it on that node.';
  if (first.status.state !== 'down')
    return `${first.status.message || 'No connection yet'}. Run natswarm doctor on that node.`;
  const moved = nodes.reduce((sum, node) => sum + replacedOn(view, node), 0);
  const it = nodes.length === 1 ? 'it' : 'them';
  const tasks = moved === 0 ? '' : ` ${counted(moved, 'task')} moved to other nodes.`;
  const data = nodes.flatMap(({ id }) => dataOn(view, id));
  return data.length > 0
    ? `Start ${it} again, and do not remove ${it}: no other node has ${listed(data)}.${tasks}`
    : `Start ${it} again, or remove ${it} with docker node rm --force.${tasks}`;
}

/** Describes the data on a node: its volumes, and the bind mounts of the tasks that it had. */
function dataOn(view: View, nodeId: string): readonly string[] {
  const volumes = [...view.list('home')]
    .filter((home) => home.copies.some((copy) => copy.nodeId === nodeId && isHome(copy)))
    .map(({ id }) => (isDirectory(id) ? `the files in ${volumeDisplayName(id)}` : `volume ${id}`));
  const paths = [...view.tasksOfNode(nodeId)].flatMap(({ spec }) => dataPathsOf(spec));
  return [...new Set([...volumes, ...paths.map((path) => `the files in ${path}`)])];
}

/** Counts the node's tasks whose slots run on other nodes now. */
function replacedOn(view: View, { id }: Node): number {
  // A replaced task on a node that is down never reports its end. Slot 0 is that of global services, whose tasks do not move.
  const hasMoved = ({ desired, status, serviceId, slot }: Task): boolean =>
    slot > 0 &&
    !isWanted(desired) &&
    !isTerminal(status.state) &&
    [...view.tasksOfService(serviceId)].some(
      (other) =>
        other.slot === slot && other.status.state === 'running' && isNodeUp(view, other.nodeId),
    );
  return [...view.tasksOfNode(id)].filter(hasMoved).length;
}
