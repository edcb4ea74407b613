import { backoffMs } from '../../../lib/async.ts';
import type { Node } from '../../model/objects.ts';
import type { Outage } from '../../model/outage.ts';

// Two protections against node outages: a cooldown for flapping nodes, and rate-limited eviction when many nodes fail together.

/** Outages within this time count towards the flap cooldown, ms. */
const flapWindowMs = 10 * 60_000;
/** The most outages that are recorded for one node. */
const outagesMax = 10;
/** After more outages than this, the scheduler avoids a returning node for a cooldown, which doubles each time. */
const outagesTolerated = 2;
const cooldownBackoff = { firstMs: 15_000, maxMs: 240_000 } as const;

/** Nodes that fail within this time of each other count as one mass failure, ms. */
const massWindowMs = 60_000;
const massNodesMin = 2;
/** Time for another node to take over the tasks of a lost one, ms. */
const takeOverMs = 10_000;

export const withOutage = (outages: readonly Outage[], last: Outage): readonly Outage[] =>
  [...outages.filter(({ at }) => at > last.at - flapWindowMs), last].slice(-outagesMax);

/** Returns the flap cooldown, ms: how long the scheduler prefers other nodes to one that has returned. */
export function flapCooldownMs(outages: readonly Outage[], now: number): number {
  const recent = outages.filter(({ at }) => at > now - flapWindowMs).length;
  return backoffMs(cooldownBackoff, recent - outagesTolerated);
}

/**
 * Returns until when each silent node keeps its tasks at least, or undefined for a node without tasks. That is `now` as long as
 * most nodes are healthy.
 *
 * If half of the nodes fail together, because of a switch or the leader's own network, they are given up one by one. Each other node
 * then takes over the tasks of at most one lost node per `takeOverMs`, and nodes that return in time lose nothing.
 * @param silent the silent nodes, each with whether it has tasks; the result has their order
 * @param isSilent whether another node, which is not down yet, has missed heartbeats, too
 */
export function heldUntil(
  nodes: Iterable<Node>,
  silent: ReadonlyMap<string, boolean>,
  now: number,
  isSilent: (nodeId: string) => boolean,
): readonly (number | undefined)[] {
  const { failedCount, healthyCount, lastEvictionAt } = surveyNodes(nodes, silent, now, isSilent);
  const isMassFailure = failedCount >= massNodesMin && failedCount >= healthyCount;
  const pauseMs = isMassFailure ? takeOverMs / Math.max(1, healthyCount) : 0;
  let nextEvictionAt = isMassFailure ? Math.max(now, lastEvictionAt + pauseMs) : now;
  return Array.from(silent.values(), (hasTasks) => {
    if (!hasTasks) return undefined;
    const until = nextEvictionAt;
    nextEvictionAt += pauseMs;
    return until;
  });
}

/** The extent of the present failure. */
interface NodeSurvey {
  /** The nodes that are silent, or have recently been declared down. */
  readonly failedCount: number;
  readonly healthyCount: number;
  /** The latest eviction time that any of the failed nodes already has, ms. */
  readonly lastEvictionAt: number;
}

function surveyNodes(
  nodes: Iterable<Node>,
  silent: ReadonlyMap<string, boolean>,
  now: number,
  isSilent: (nodeId: string) => boolean,
): NodeSurvey {
  let healthyCount = 0;
  let failedCount = silent.size;
  let lastEvictionAt = Number.NEGATIVE_INFINITY;
  for (const { id, status, outages } of nodes) {
    if (silent.has(id)) continue;
    if (status.state === 'down') {
      const outage = outages?.at(-1);
      // A node that has been down for long is not part of this failure, and counts as neither failed nor healthy.
      if (outage === undefined || outage.at <= now - massWindowMs) continue;
      lastEvictionAt = Math.max(lastEvictionAt, outage.givenUpAt ?? lastEvictionAt);
      failedCount += 1;
    } else if (isSilent(id)) failedCount += 1;
    else healthyCount += 1;
  }
  return { failedCount, healthyCount, lastEvictionAt };
}
