import type { ClientLink } from './link.ts';

/** The shortest time between two warnings, ms. */
const againMs = 60_000;

/**
 * Warns if a manager closes connections with these credentials because there are too many. They would reconnect and evict each other
 * endlessly.
 */
export function warnOfEvictions(link: ClientLink): void {
  let warnedAt = Number.NEGATIVE_INFINITY;
  link.subscribe(`_INBOX_${link.id}.evicted`, (message) => {
    const { connectionsMax: max } = message.json<{ readonly connectionsMax?: unknown }>();
    if (typeof max !== 'number' || link.clock.now() - warnedAt < againMs) return;
    warnedAt = link.clock.now();
    link.warn(
      `more than ${max} connections to one manager use these credentials, so it closes the oldest. Give each program its own with "natswarm client create", and share one connection within a program`,
    );
  });
}
