import { linesOf } from '../lib/lines.ts';

import type Docker from 'dockerode';

/**
 * Whether a container is known to have exited by itself. A server also exits with 0 when the engine stops it; then the engine's recent
 * events show a signal, or were lost in its restart.
 */
export async function exitedByItself(
  docker: Docker,
  id: string,
  scope: AbortSignal,
): Promise<boolean> {
  const filters = { container: [id], event: ['kill', 'die'] };
  const events = await docker.getEvents({
    since: 1,
    until: (Date.now() + 1) / 1_000,
    filters: JSON.stringify(filters),
    abortSignal: scope,
  });
  const actions: string[] = [];
  for await (const line of linesOf(events))
    actions.push((JSON.parse(line) as { Action: string }).Action);
  return actions.join() === 'die';
}
