import { limits } from '../../../domain/common/limits.ts';
import { Queue } from '../../../lib/async.ts';
import { aborted, type Clock } from '../../../lib/clock.ts';

/** In an urgent query, the remaining nodes get this multiple of the time that the first half took, and at least `stragglerMs`. */
const stragglerFactor = 4;

export interface QueryOptions {
  /** Whether a command is waiting. If so, nodes that take much longer than the first half are left out. */
  readonly isUrgent?: boolean;
  /** The number of further nodes whose response is already known. They count towards the first half. */
  readonly known?: number;
  /** The least time that the remaining nodes get in an urgent query, ms. */
  readonly stragglerMs?: number;
}

/**
 * Queries nodes, a few at a time. Resolves with the responses that arrived in time. Never rejects. All nodes share one timeout. In an
 * urgent query, it is replaced once half of the nodes have finished, so that a few slow nodes ("stragglers") cannot delay a command.
 */
export async function queryNodes<N, A>(
  clock: Clock,
  nodes: readonly N[],
  query: (node: N) => Promise<A | undefined>,
  { isUrgent = false, known = 0, stragglerMs = 250 }: QueryOptions = {},
): Promise<readonly A[]> {
  const responses: A[] = [];
  const queue = new Queue(limits.imageNodesQueriedMax);
  const timeout = new AbortController();
  const beganAt = clock.now();
  let timer = clock.setTimeout(() => timeout.abort(), limits.imageSearchMs);
  let unfinished = nodes.length;
  const half = Math.floor((unfinished + known) / 2);
  const startStragglerTimeout = (): void => {
    clock.clearTimeout(timer);
    const limitMs = Math.max(stragglerMs, stragglerFactor * (clock.now() - beganAt));
    timer = clock.setTimeout(() => timeout.abort(), limitMs);
  };
  if (isUrgent && unfinished <= half) startStragglerTimeout();
  const queries = nodes.map((node) =>
    queue.run(async () => {
      if (timeout.signal.aborted) return;
      const response = await query(node);
      if (response !== undefined) responses.push(response);
      unfinished -= 1;
      if (isUrgent && unfinished === half) startStragglerTimeout();
    }),
  );
  await Promise.race([Promise.allSettled(queries), aborted(timeout.signal)]);
  clock.clearTimeout(timer);
  // The result is a copy, because late responses are still added to the list.
  return [...responses];
}
