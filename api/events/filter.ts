import type { Filters } from '../http/filters.ts';
import type { SwarmEvent } from './event.ts';

/** Keys that must match an event's id or name, whatever its type, as in Docker. */
const objectKeys = [
  'daemon',
  'container',
  'plugin',
  'volume',
  'network',
  'service',
  'node',
  'secret',
  'config',
] as const;

export const isInScope = (filters: Filters, scope: 'local' | 'swarm'): boolean =>
  filters.exact('scope', scope);

/** Reports whether a client with these filters receives the event. Unknown keys are ignored. */
export function includesEvent(filters: Filters, event: SwarmEvent): boolean {
  const { id, type, attributes } = event;
  if (filters.isEmpty) return type !== 'task';
  const isNamed = (key: string): boolean =>
    [id, attributes['name'], attributes[key]].some((name = '') => filters.prefix(key, name));
  return (
    // clients that know only Docker's events receive no others
    (type !== 'task' || filters.get('type').includes('task')) &&
    filters.exact('event', event.action) &&
    filters.exact('type', type) &&
    isInScope(filters, 'swarm') &&
    objectKeys.every(isNamed) &&
    // Swarm events are not matched by image, so an `image` filter accepts only the object's ID or an empty value.
    (filters.exact('image', id) || filters.exact('image', '')) &&
    filters.get('label').every((label) => hasLabel(event, label))
  );
}

/** Reports whether the event's attributes match `k` or `k=v`. Unlike in list filters, `k=` requires an empty value. */
function hasLabel({ attributes }: SwarmEvent, label: string): boolean {
  const at = label.indexOf('=');
  if (at === -1) return Object.hasOwn(attributes, label);
  return attributes[label.slice(0, at)] === label.slice(at + 1);
}
