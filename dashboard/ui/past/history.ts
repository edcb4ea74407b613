/** Fetches past events: those of the last day for the timeline, and all since a time to reconstruct its state. */

import type { PastEvent, PastEvents } from '../../model/protocol.ts';
import type { Server } from '../server.ts';
import { DAY } from '../../model/words.ts';
import { ONLY } from './events.ts';

/** Limit for the events that are replayed. */
export const EVENTS_MAX = 100_000;

interface Wanted {
  readonly since: number;
  readonly most: number;
}

/** Newest first; `isWhole` is false if there are more, or some are no longer known. */
export async function eventsSince(
  server: Server,
  { since, most }: Wanted,
  signal?: AbortSignal,
): Promise<{ readonly events: readonly PastEvent[]; readonly isWhole: boolean }> {
  const events: PastEvent[] = [];
  let after: string | undefined;
  let hasGap = false;
  for (;;) {
    const query = new URLSearchParams({ since: String(since) });
    if (after !== undefined) query.set('after', after);
    const page: PastEvents = await server.get(`events?${query}`, signal);
    events.push(...page.events);
    after = page.next;
    hasGap ||= page.hasGap === true;
    if (after === undefined) return { events: events.toReversed(), isWhole: !hasGap };
    if (events.length >= most) return { events: events.toReversed(), isWhole: false };
  }
}

/** Changes and failures of the last day, newest first. */
export async function lastDay(server: Server, now: number): Promise<readonly PastEvent[]> {
  const query = new URLSearchParams({ since: String(now - DAY), only: ONLY, newest: '1' });
  const { events } = await server.get<PastEvents>(`events?${query}`);
  return events.toReversed();
}
