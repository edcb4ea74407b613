import { limits } from '../../common/limits.ts';

/** How often a node sends heartbeats, and how long it may be silent (docs/internals/agent.md); all in ms. */
export interface HeartbeatPeriod {
  readonly everyMs: number;
  /** After this silence a node is suspected; half a heartbeat later it is down. */
  readonly silenceMs: number;
  /** The longer silence allowed after a change of leader, or after its connection was closed on purpose. */
  readonly graceMs: number;
}

/** Swarm's default, which 0 also means, ns. */
const periodNsDefault = 5e9;
const heartbeatsPerPeriod = 5;
const heartbeatMsMin = 100;
const missedMax = 3;
/** Largest factor by which the interval grows in a large cluster, so that a node sends at least one heartbeat per configured period. */
const factorMax = 4;
/** Hysteresis: the interval shrinks only when the rate would stay below this fraction of the limit. */
const speedUpThreshold = 0.8;

/**
 * Returns the heartbeat interval and timeouts for a cluster. Nodes send five heartbeats per configured period. If the leader would
 * get too many per second, the interval doubles, once or twice (as with Nomad's `max_heartbeats_per_second`).
 * @param period the configured period, ns
 * @param nodes number of nodes in the cluster
 * @param before the last values sent to the nodes; returned if nothing changes
 */
export function heartbeatPeriodOf(
  period: number,
  nodes: number,
  before?: HeartbeatPeriod,
): HeartbeatPeriod {
  const shortestMs = Math.max(
    heartbeatMsMin,
    (period > 0 ? period : periodNsDefault) / 1e6 / heartbeatsPerPeriod,
  );
  const factorBefore = (before?.everyMs ?? 0) / shortestMs;
  let factor = 1;
  while (factor < factorMax && nodes > nodesMax(shortestMs * factor, factor < factorBefore))
    factor *= 2;
  const everyMs = shortestMs * factor;
  const silenceMs = everyMs * missedMax;
  const graceMs = Math.max(silenceMs, shortestMs * missedMax * 2);
  const isUnchanged = before?.everyMs === everyMs && before.graceMs === graceMs;
  return isUnchanged ? before : { everyMs, silenceMs, graceMs };
}

/** Returns how many nodes may send heartbeats at this interval. The limit is lower if the interval would shrink to it. */
const nodesMax = (everyMs: number, isQuicker: boolean): number =>
  (limits.heartbeatsPerSMax * everyMs * (isQuicker ? speedUpThreshold : 1)) / 1_000;

/** How long a node collects statuses for one report, ms. */
export interface ReportPace {
  /** Statuses before `running`: users see them, but the leader makes no decisions by them. */
  readonly stepMs: number;
  /** Statuses from `running` on, which the leader acts on. */
  readonly resultMs: number;
}

/** Returns how long a node batches status reports. They slow down with heartbeats that are rarer than usual, as in large clusters. */
export function reportPaceOf(heartbeatMs: number): ReportPace {
  const usualMs = periodNsDefault / 1e6 / heartbeatsPerPeriod;
  const extraFactor = Math.min(factorMax, Math.max(1, heartbeatMs / usualMs)) - 1;
  return { stepMs: 250 + 500 * extraFactor, resultMs: 50 * extraFactor };
}
