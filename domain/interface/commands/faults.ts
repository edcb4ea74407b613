import { Fault } from '../../common/errors.ts';
import type { Stored } from '../../model/objects.ts';

/** Returns a `NotFound` fault with Docker's text, such as `service X not found`. */
export const objectNotFound = (kind: string, id: string): Fault =>
  new Fault('NotFound', `${kind} ${id} not found`);

/** Returns what a lookup has found, or throws `NotFound`. */
export function existing<T>(kind: string, id: string, found: T | undefined): T {
  if (found === undefined) throw objectNotFound(kind, id);
  return found;
}

/**
 * Refuses a spec from a client that has not seen the present one, with Swarm's code Unknown. If the store knows the spec's own version,
 * other changes of the object do not matter. Swarm is stricter: it refuses `node promote` if the node has just become ready, and
 * `service update` if another update has just ended.
 */
export function checkSpecVersion({ meta }: Stored, version: number): void {
  if (version < (meta.versionOfSpec ?? meta.version) || version > meta.version)
    throw new Fault('Unknown', 'update out of sequence', 'manager', 'out-of-sequence');
}
