/** Finds the servers that `natswarm node upgrade` changes, before it changes any. */
import type { SendRequest } from '../../client/client.ts';
import { printable } from '../../client/ssh-address.ts';
import { userMessage } from '../../client/user-message.ts';
import { version } from '../../daemon/version.ts';
import { errorText } from '../../domain/common/errors.ts';
import { shellWord } from '../../domain/common/shell.ts';
import { upgradeObstacle } from './facts.ts';
import {
  crossesFloor,
  isDown,
  majorityObstacle,
  selectionRefusal,
  type Skipped,
  skippedLines,
} from './floor.ts';
import {
  addressOf,
  runsOldVersion,
  type Member,
  nameOfMember,
  planUpgrade,
  type Step,
} from './members.ts';
import { type Reached, reach, reachAll } from './reach.ts';
import type { Server } from './server.ts';

export interface Selection {
  /** The IDs or hostnames of the nodes. An empty list selects all nodes. */
  readonly names: readonly string[];
  readonly reinstall: boolean;
  readonly trust: readonly string[];
}

export interface UpgradeScope {
  readonly reached: readonly Reached[];
  readonly skipped: readonly Skipped[];
}

const unchanged = 'No node was upgraded. To skip a node, list the others as arguments.';

const obstacleOn = ({ facts }: Server): string | undefined => upgradeObstacle(facts, version);

/**
 * Returns the servers to upgrade and the skipped nodes. Throws if:
 * - a selected node cannot be reached or upgraded (in an upgrade of all nodes, an outdated node may be skipped instead);
 * - the user has named nodes, but reachable outdated nodes that were not named would have to be upgraded with them;
 * - nodes were skipped, and no node is left to upgrade;
 * - an outdated manager is skipped, and the upgraded or working managers would not be a majority.
 */
export async function upgradeScope(
  nodes: readonly Member[],
  selection: Selection,
  manager: SendRequest,
): Promise<UpgradeScope> {
  const { names, reinstall, trust } = selection;
  const isAll = names.length === 0;
  // An outdated node runs a version that is too old to work beside this one. Such nodes are examined separately below, so that an
  // unreachable one does not keep the rest of the swarm from its upgrade.
  const candidates = isAll ? nodes.filter((node) => !runsOldVersion(node)) : nodes;
  const steps = planUpgrade(candidates, names, version, reinstall);
  const planned = steps.map(({ node }) => node);
  const required = await reachAll(steps, { manager, trust, unchanged, obstacleOn });
  // The named nodes may be upgraded alone, unless that could leave an upgraded node and an outdated node as manager and worker.
  if (!isAll && !crossesFloor(nodes, planned)) return { reached: required, skipped: [] };

  const reachedOutdated: Reached[] = [];
  const skipped: Skipped[] = [];
  for (const node of nodes.filter((one) => runsOldVersion(one) && !planned.includes(one))) {
    const found = await examine(node, selection, manager);
    if ('skipReason' in found) skipped.push({ node, reason: found.skipReason });
    else reachedOutdated.push([found.server, node]);
  }
  if (!isAll && reachedOutdated.length > 0)
    throw new Error(selectionRefusal(reachedOutdated.map(([, one]) => one)));
  const reached = [...required, ...reachedOutdated];
  if (reached.length === 0 && skipped.length > 0)
    throw new Error(['no node was upgraded:', ...skippedLines(skipped)].join('\n'));
  const upgraded = reached.map(([, node]) => node);
  const obstacle = majorityObstacle(nodes, upgraded, skipped);
  if (obstacle !== undefined) throw new Error(obstacle);
  return { reached, skipped };
}

/** Resolves with the server of an outdated node that the user has not named, or with why it is skipped. */
async function examine(
  node: Member,
  { names, trust }: Selection,
  manager: SendRequest,
): Promise<{ readonly server: Server } | { readonly skipReason: string }> {
  const isAll = names.length === 0;
  const upgradeAdvice = `run "natswarm node upgrade ${shellWord(nameOfMember(node))}"`;
  const downReason = `it is down; when its server is up, ${upgradeAdvice}`;
  let step: Step;
  try {
    step = { node, address: addressOf(node) };
  } catch (error) {
    return { skipReason: errorText(error) };
  }
  // An outdated node that the managers refuse is shown as down although its server responds. So an upgrade of all nodes tries it anyway.
  if (isDown(node) && !isAll) return { skipReason: downReason };
  try {
    const server = await reach(step, { manager, trust });
    const obstacle = obstacleOn(server);
    return obstacle === undefined ? { server } : { skipReason: printable(obstacle) };
  } catch (error) {
    // The node works, so the cause is probably a login that the user can repair.
    if (isAll && !isDown(node))
      throw new Error(`${userMessage(error)}\n${unchanged}`, { cause: error });
    const cause = printable(userMessage(error).replaceAll('\n', ' '));
    return {
      skipReason: isDown(node) ? `${downReason} (${cause})` : `${cause}; then ${upgradeAdvice}`,
    };
  }
}
