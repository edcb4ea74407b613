// Derives a replica's health from whether it runs and from its last exits. All of natswarm uses this one rule (`healthOf`); callers only
// add how long a state must last. All times are from the leader's clock, never a node's.
//
// - A "fault" is an exit that indicates a problem: a failure, or a clean exit after a very short run.
// - A "restart loop" is three faults within ten minutes. It ends when a task "outlives" them, by running twice as long as the last one.
// - Some services exit cleanly and are restarted on purpose, like a cron job. These "regular runs" are healthy.

import type { Spec } from '../../model/docker-api.ts';
import type { TaskExit } from '../../model/objects.ts';

/** A replica that ends this often within `failureWindowMs` is in a restart loop. */
export const failuresMin = 3;
export const failureWindowMs = 10 * 60_000;
/** A crash after a longer run than this does not predict another one, ms. */
export const earlyCrashMs = 60_000;
/** With at least this restart delay, clean exits count as regular, scheduled runs, ms. */
const scheduleDelayMs = 60_000;
/** A run shorter than this ends no restart loop, and even its clean exit counts towards one, ms. */
const shortRunMs = 10_000;

export const restartDelayMs = (spec?: Pick<Spec['TaskTemplate'], 'RestartPolicy'>): number =>
  (spec?.RestartPolicy?.Delay ?? 5e9) / 1e6;

interface Replica {
  readonly isWanted: boolean;
  readonly isRunning: boolean;
  /** When it began or ceased to run. */
  readonly since: number;
  /** The last exits of its present spec, the oldest first. */
  readonly exits: readonly TaskExit[];
  readonly delayMs: number;
  /** It belongs to a job that has declared more attempts than it has used. */
  readonly hasAttempts: boolean;
  /** Since when its node is down. */
  readonly downSince?: number | undefined;
}

export interface Health {
  /**
   * `resting` is between regular runs. `recovering` runs, but has yet to outlive a crash. `ended` will not restart.
   * `unhealthy` is a member of a replicated database that keeps running while its health check fails.
   * `unknown` is on a node that is down; the other fields stay as they were when the node went down.
   */
  readonly state:
    | 'up'
    | 'resting'
    | 'recovering'
    | 'unhealthy'
    | 'restart-loop'
    | 'down'
    | 'ended'
    | 'unknown';
  /** How long it has been in this state, ms. Regular runs and the pauses between them count together. */
  readonly forMs: number;
  /** The exits of its restart loop, also if the restart policy has given up. */
  readonly loop: readonly TaskExit[];
}

/** Returns a replica's health. Its clock stops when its node goes down, because nobody would report an exit. */
export function healthOf(replica: Replica, now: number): Health {
  const health = reportedHealthOf(replica, now);
  const needsNode = health.state !== 'ended' && health.state !== 'resting';
  if (replica.downSince === undefined || !needsNode) return health;
  return { ...reportedHealthOf(replica, replica.downSince), state: 'unknown' };
}

/**
 * Returns a replica's health from its last reports, as if its node were up. The first state that applies wins:
 * - `ended`: no task of the replica should run.
 * - `restart-loop`: it has `failuresMin` recent faults, has not outlived them, and is not a job with attempts left.
 * - `up` or `resting`: it exits cleanly and restarts regularly, and its next run is on time.
 * - `down`: it does not run.
 * - `recovering`: it runs, but not yet twice as long as the task that crashed early.
 * - `up`: it runs.
 */
function reportedHealthOf(replica: Replica, now: number): Health {
  const { isWanted, isRunning, since, delayMs, hasAttempts } = replica;
  const exits = replica.exits.slice(-failuresMin);
  const faults = exits.filter((exit) => isRecent(exit, now) && isFaultWith(delayMs, exit));
  const forMs = Math.max(0, now - since);
  const hasRecovered = isRunning && outlives(forMs, exits);
  const isInLoop = faults.length >= failuresMin && !hasRecovered && !hasAttempts;
  const loop = isInLoop ? faults : [];

  if (!isWanted) return { state: 'ended', forMs, loop };
  if (loop[0]) return { state: 'restart-loop', forMs: now - loop[0].at, loop };
  const regularForMs = regularRunsForMs(replica, exits, now);
  if (regularForMs !== undefined)
    return { state: isRunning ? 'up' : 'resting', forMs: regularForMs, loop };
  if (!isRunning) return { state: 'down', forMs, loop };

  const { state: lastExitState, ranMs: lastRunMs = 0 } = exits.at(-1) ?? {};
  const hasCrashedEarly =
    faults.length > 0 && lastExitState === 'failed' && lastRunMs < earlyCrashMs;
  const mayCrashAgain = hasCrashedEarly && forMs < 2 * lastRunMs;
  return { state: mayCrashAgain ? 'recovering' : 'up', forMs, loop };
}

const isRecent = ({ at }: TaskExit, now: number): boolean => now - at < failureWindowMs;

/** Returns how long the replica has been making regular runs, ms. Returns undefined if it makes none, or if its next run is late. */
function regularRunsForMs(
  { isRunning, since, delayMs }: Replica,
  exits: readonly TaskExit[],
  now: number,
): number | undefined {
  const lastFaultIndex = exits.findLastIndex((exit) => isFaultWith(delayMs, exit));
  const cleanExits = exits.slice(lastFaultIndex + 1);
  const firstCleanExit = cleanExits[0];
  if (firstCleanExit === undefined) return undefined;
  // Without a long restart delay, one clean exit proves nothing: it may be that of a server whose node was shut down.
  const isRegular =
    delayMs >= scheduleDelayMs || cleanExits.filter((exit) => isRecent(exit, now)).length > 1;
  const pauseMs = (isRunning ? since : now) - (exits.at(-1)?.at ?? 0);
  const isOnTime = pauseMs < delayMs + shortRunMs;
  return isRegular && isOnTime ? now - firstCleanExit.at + firstCleanExit.ranMs : undefined;
}

/** Reports whether a run of this length shows that the cause of the exits before it is gone. */
export function outlives(runMs: number, exits: readonly TaskExit[]): boolean {
  const { state, ranMs = 0 } = exits.at(-1) ?? {};
  // A rejected task lacked something, such as its image. Any task that runs at all shows that this cause is gone.
  return state === 'rejected' || runMs >= Math.max(shortRunMs, 2 * ranMs);
}

/** Reports whether a crash after a run of this length is unrelated to the exits before it. */
export const endsSeries = (runMs: number, exits: readonly TaskExit[]): boolean =>
  runMs >= failureWindowMs || (runMs >= earlyCrashMs && outlives(runMs, exits));

/** Reports whether an exit counts towards a restart loop: a failure, or a quick clean exit that no long restart delay explains. */
const isFaultWith = (delayMs: number, { state, ranMs }: TaskExit): boolean =>
  state !== 'complete' || (ranMs < shortRunMs && delayMs < scheduleDelayMs);

/** Appends an exit and drops the oldest ones. An exit that continues a restart loop, or a job's attempts, records when they began. */
export function withExit(
  before: readonly TaskExit[],
  exit: TaskExit,
  { delayMs, isJob }: { readonly delayMs: number; readonly isJob: boolean },
): readonly TaskExit[] {
  const recentExits = before.slice(1 - failuresMin);
  const faults = [...recentExits, exit].filter(
    (one) => isFaultWith(delayMs, one) && exit.at - one.at < failureWindowMs,
  );
  const seriesSince =
    isJob || faults.length === failuresMin ? seriesStartOf(recentExits) : undefined;
  return [...recentExits, seriesSince === undefined ? exit : { ...exit, seriesSince }];
}

/** Returns when the series of exits began, ms, which may be before the oldest exit in the list. Returns undefined for an empty list. */
export const seriesStartOf = (exits: readonly TaskExit[]): number | undefined =>
  exits.at(-1)?.seriesSince ?? exits[0]?.at;

/** Reports whether the replica is up, or rests between regular runs. */
export const isHealthyReplica = ({ state }: Health): boolean =>
  state === 'up' || state === 'resting';
export const isUnknown = ({ state }: Health): boolean => state === 'unknown';
/** Reports whether the replica is in a restart loop, or has yet to outlive a crash. */
export const isCrashing = ({ state }: Health): boolean =>
  state === 'recovering' || state === 'restart-loop';

/** Reports whether all remaining replicas are on nodes that are down. Otherwise, those on live nodes decide the service's health. */
export const areAllUnknown = (replicas: readonly Health[]): boolean =>
  replicas.some(isUnknown) && replicas.every((one) => isUnknown(one) || one.state === 'ended');

/** Returns how long all running replicas have been healthy, ms. It is 0 if any replica is crashing, or if all are unknown. */
export const healthyForMs = (replicas: readonly Health[]): number =>
  replicas.some(isCrashing) || areAllUnknown(replicas)
    ? 0
    : replicas
        .filter(isHealthyReplica)
        .reduce((least, { forMs }) => Math.min(least, forMs), Infinity);
