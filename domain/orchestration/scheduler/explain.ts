import type { Filter } from './filter.ts';
import type { LoadedNode } from './node-set.ts';

/** Explains why no host accepts the task, with the texts of `docker service ps`. */
export function explainNone(filters: readonly Filter[], hosts: Iterable<LoadedNode>): string {
  const counts = filters.map((filter) => ({ filter, refused: [] as LoadedNode[] }));
  for (const host of hosts) {
    // Each node counts for the first filter that refuses it.
    const refusing = counts.find(({ filter }) => !filter.accepts(host));
    refusing?.refused.push(host);
  }
  const reasons = counts
    .sort((a, b) => b.refused.length - a.refused.length)
    .flatMap(({ filter, refused: [first, ...rest] }) =>
      first === undefined ? [] : filter.explain(rest.length + 1, first),
    );
  return reasons.length === 0 ? 'no suitable node' : `no suitable node (${reasons.join('; ')})`;
}

/** Explains why the host to which a task is bound refuses it; returns undefined if it accepts. */
export const explainRefusal = (filters: readonly Filter[], host: LoadedNode): string | undefined =>
  filters.find((filter) => !filter.accepts(host))?.explain(1, host);
