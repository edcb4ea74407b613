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
  readonly stragglerMs?: number;
}

/** Queries nodes, a few at a time. Resolves with the responses that arrived in time. Never rejects. */
export async function queryNodes<N, A>(
  clock: Clock,
  nodes: readonly N[],
  query: (node: N) => Promise<A | undefined>,
  { isUrgent = false, known = 0, stragglerMs = 250 }: QueryOptions = {},
): Promise<readonly A[]> {
  const found: A[] = [];
  const queue = new Queue(limits.imageNodesQueriedMax);
  const end = new AbortController();
  const beganAt = clock.now();
  let timer = clock.setTimeout(() => end.abort(), limits.imageSearchMs);
  let left = nodes.length;
  const half = Math.floor((left + known) / 2);
  // Replaces the overall timeout with the stragglers' one, once half of the nodes have finished.
  const hurry = (): void => {
    clock.clearTimeout(timer);
    const limitMs = Math.max(stragglerMs, stragglerFactor * (clock.now() - beganAt));
    timer = clock.setTimeout(() => end.abort(), limitMs);
  };
  if (isUrgent && left <= half) hurry();
  const queries = nodes.map((node) =>
    queue.run(async () => {
      if (end.signal.aborted) return;
      const response = await query(node);
      if (response !== undefined) found.push(response);
      left -= 1;
      if (isUrgent && left === half) hurry();
    }),
  );
  await Promise.race([Promise.allSettled(queries), aborted(end.signal)]);
  clock.clearTimeout(timer);
  return [...found];
}
