import type { NetworkResource } from '../../engine/engine-networks.ts';
import { HttpError } from '../http/errors.ts';
import type { Filters } from '../http/filters.ts';

/** The fields that the filters read. Engine networks and swarm networks have all of them. */
type Shown = Pick<NetworkResource, 'Id' | 'Name' | 'Driver' | 'Scope' | 'Labels' | 'Containers'>;

const predefined: ReadonlySet<string> = new Set(['bridge', 'host', 'none', 'default']);

/** Returns a predicate for the filters of a network list (swarm-compat §2.4). Throws the engine's own messages for invalid filters. */
export function networkFilter(filters: Filters): (network: Shown) => boolean {
  filters.allow('dangling', 'driver', 'id', 'idOrName', 'label', 'name', 'scope', 'type');
  const isDangling = danglingOf(filters.get('dangling'));
  const types = filters.get('type');
  const unknown = types.find((type) => type !== 'builtin' && type !== 'custom');
  if (unknown !== undefined) throw new HttpError(500, `invalid filter: 'type'='${unknown}'`);
  return ({ Id, Name, Driver, Scope, Labels, Containers }) => {
    const isPredefined = predefined.has(Name);
    // lists have no containers, so that only predefined networks count as used, as in Docker
    const isUsed = isPredefined || Object.keys(Containers ?? {}).length > 0;
    return (
      (types.length === 0 || types.includes(isPredefined ? 'builtin' : 'custom')) &&
      (isDangling === undefined || isDangling !== isUsed) &&
      filters.exact('driver', Driver) &&
      filters.exact('scope', Scope) &&
      filters.labels('label', Labels ?? {}) &&
      filters.match('id', Id) &&
      filters.match('name', Name) &&
      filters.match('idOrName', Name)
    );
  };
}

function danglingOf([value, ...more]: readonly string[]): boolean | undefined {
  if (value === undefined) return undefined;
  if (more.length > 0)
    throw new HttpError(400, 'got more than one value for filter key "dangling"');
  if (value === 'true' || value === '1') return true;
  if (value === 'false' || value === '0') return false;
  throw new HttpError(
    400,
    `invalid value for filter 'dangling', must be "true" (or "1"), or "false" (or "0")`,
  );
}
