import type { LogEntry } from '../../bus/log-entry.ts';
import type { Assign } from '../../bus/protocol.ts';
import type { Change } from '../../domain/store/changes.ts';
import { tracer } from '../../lib/tracer.ts';

export const changedId = (change: Change): string =>
  'object' in change ? change.object.id : change.id;

/** Remembers which traces the objects of a record belong to: whichever manager leads next continues them. */
export function followTraces({ changes, traces = [] }: LogEntry): void {
  for (const { traceparent, first, count } of traces)
    for (const change of changes.slice(first, first + count))
      tracer.follow(changedId(change), traceparent);
}

/** Adds to an assignment the trace spans that its tasks follow from. Without traces it is returned unchanged. */
export function withTraces(assign: Assign, node: string): Assign {
  const spans = tracer.continue('assign', () => assign.put.map(({ id }) => id), { node });
  if (spans.length === 0) return assign;
  for (const span of spans) span.end();
  const origins = assign.put.flatMap(({ id }) => {
    const traceparent = tracer.originOf(id);
    return traceparent === undefined ? [] : [[id, traceparent] as const];
  });
  return { ...assign, traces: Object.fromEntries(origins) };
}
