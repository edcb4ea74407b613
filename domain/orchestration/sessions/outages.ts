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
  let healthy = 0;
  let lost = silent.size;
  let lastGivenUpAt = Number.NEGATIVE_INFINITY;
  for (const { id, status, outages } of nodes) {
    if (silent.has(id)) continue;
    const last = outages?.at(-1);
    const isDown = status.state === 'down';
    // A node that has been down for long is not part of this failure, and counts as neither lost nor healthy.
    if (isDown && (last === undefined || last.at <= now - massWindowMs)) continue;
    if (isDown) lastGivenUpAt = Math.max(lastGivenUpAt, last?.givenUpAt ?? lastGivenUpAt);
    if (isDown || isSilent(id)) lost += 1;
    else healthy += 1;
  }
  // The pause between two evictions. It is 0 unless this is a mass failure.
  const stepMs = lost < massNodesMin || lost < healthy ? 0 : takeOverMs / Math.max(1, healthy);
  let nextEvictionAt = stepMs === 0 ? now : Math.max(now, lastGivenUpAt + stepMs);
  return Array.from(silent.values(), (hasTasks) => {
    if (!hasTasks) return undefined;
    const until = nextEvictionAt;
    nextEvictionAt += stepMs;
    return until;
  });
}
