import type { ReplicaStall } from '../../model/objects.ts';
import { compact } from '../../common/compact.ts';
import type { PlacedManager } from './form.ts';
import type { LogSurvey } from './plan.ts';

/** How long a manager's replica of the state log may make no progress before that is a problem, ms. */
export const stalledAfterMs = 60_000;

export interface ReplicaSample {
  /** Undefined if the log's servers did not respond. */
  readonly survey: LogSurvey | undefined;
  /** Why the manager's nats-server has stopped writing; '' if it has not, and undefined if the manager did not respond. */
  readonly writeError: string | undefined;
}

/**
 * Returns since when a manager's replica has made no progress, or undefined if it is current or advancing. The size of the lag does not
 * matter: a broken replica of an idle log lacks one record, and a healthy one that catches up may lack thousands.
 * @param before the result for the previous sample
 */
export function nextStall(
  { id, manager }: PlacedManager,
  before: ReplicaStall | undefined,
  { survey, writeError = before?.error }: ReplicaSample,
  now: number,
): ReplicaStall | undefined {
  // a manager that returns or joins gets the full time to catch up
  if (manager.reachability !== 'reachable') return undefined;
  const servers = survey?.servers ?? [];
  const own = servers.filter(({ nodeId }) => nodeId === id);
  // a manager that has lost its disk has two servers for a while
  const { lastRecord, copy } = own.find(({ online }) => online) ?? own[0] ?? {};
  if (writeError) return compact({ since: before?.since ?? now, lastRecord, error: writeError });
  // A server that holds no replica of a working log has nothing to fall behind with.
  if (copy === 'none' && survey?.leader) return undefined;
  // unknown progress neither confirms a stall nor ends a confirmed one
  if (lastRecord === undefined) return manager.stall;
  // A replica is current if no other one is ahead of it. One that is behind starts a new wait whenever it advances.
  if (servers.every((other) => (other.lastRecord ?? 0) <= lastRecord)) return undefined;
  return { since: before?.lastRecord === lastRecord ? before.since : now, lastRecord };
}

/** Reports whether a stall is certain. A write error confirms it at once, whereas lag has to last for `stalledAfterMs`. */
export const isConfirmed = ({ since, error }: ReplicaStall, now: number): boolean =>
  error !== undefined || now - since >= stalledAfterMs;

export const stallCause = ({ error }: Pick<ReplicaStall, 'error'>): string =>
  error ? `nats-server cannot write: ${error}` : 'it is behind and makes no progress';
