import type { EventFilter } from '../../model/event-filter.ts';
import { didYouMean } from '../../common/nearest.ts';
import { gap } from '../../model/event-id.ts';
import { type EventKind, eventKinds, type EventType, eventTypes } from './schemas.ts';

/** An entry of a filter's `types`: an event type, all types of one kind, or the gap event, which stands for lost events. */
export type TypeSelector = EventType | `natswarm.${EventKind}.*` | typeof gap;

const selectors: readonly string[] = [
  ...eventTypes,
  ...Object.keys(eventKinds).map((kind) => `natswarm.${kind}.*`),
  gap,
];

export type { EventFilter };

interface Filtered {
  readonly type: string;
  readonly data: Readonly<Record<string, unknown>>;
}

function serviceOf({ type, data }: Filtered): string | undefined {
  if (type.startsWith('natswarm.service.')) return data['name'] as string;
  return (data['service'] as { readonly name?: string } | undefined)?.name;
}

const stackOf = ({ type, data }: Filtered): unknown =>
  data[type.startsWith('natswarm.release.') ? 'name' : 'stack'];

const isOfType = (type: string, wanted: string): boolean =>
  wanted.endsWith('.*') ? type.startsWith(wanted.slice(0, -1)) : type === wanted;

/** Reports whether an event matches each of the filter's lists. An absent list matches every event. */
export function matchesFilter({ types, services, stacks }: EventFilter, event: Filtered): boolean {
  if (types?.some((wanted) => isOfType(event.type, wanted)) === false) return false;
  // the lost events may have been those of any service
  if (event.type === gap) return true;
  return (
    (services?.some((name) => name === serviceOf(event)) ?? true) &&
    (stacks?.some((name) => name === stackOf(event)) ?? true)
  );
}

/** Returns why the filter could never match as its author intends, or undefined if it is valid. */
export function filterError(filter: EventFilter): string | undefined {
  for (const key of ['types', 'services', 'stacks'] as const) {
    const list: unknown = filter[key];
    if (list === undefined) continue;
    if (!Array.isArray(list) || !list.every((item) => typeof item === 'string'))
      return `"${key}" must be an array of strings`;
    if (list.length === 0)
      return `"${key}" is empty, so no event would match; leave it out to match all`;
  }
  const unknown = filter.types?.find((type) => !selectors.includes(type))?.slice(0, 100);
  if (unknown === undefined) return mismatchIn(filter);
  const hint = didYouMean(unknown.replace(/^(?:natswarm\.)?/, 'natswarm.'), selectors);
  return `unknown event type ${JSON.stringify(unknown)}${hint || '; docs/bus.md lists the types'}`;
}

/** Only these kinds of events belong to a service or a stack. */
const scopedKinds: readonly string[] = ['service', 'task', 'release'];
const kindOf = (type: string): string => type.split('.')[1] ?? '';

/** Returns an error if the filter combines `services` or `stacks` with a type of event that never belongs to one. */
function mismatchIn({ types = [], services, stacks }: EventFilter): string | undefined {
  if (!services && !stacks) return undefined;
  const listName = services ? 'services' : 'stacks';
  const possibleKinds = services ? ['service', 'task'] : scopedKinds;
  const type = types.find((one) => one !== gap && !possibleKinds.includes(kindOf(one)));
  return type && `no event of the type ${type} matches "${listName}"`;
}

/**
 * Returns an error message if the filter selects events that the client may not receive, because it would wait for them forever.
 * @param permitted The patterns of the events that the client may receive.
 */
export function forbiddenEventsError(
  { types = [], services = [], stacks = [] }: EventFilter,
  permitted: readonly { readonly kind: string; readonly stack: string; readonly name: string }[],
): string | undefined {
  // A pattern that is limited to one service or stack permits only the kinds of events that belong to those.
  const kinds = permitted.flatMap(({ kind, stack, name }) =>
    stack === '*' && name === '*' ? kind : scopedKinds,
  );
  const permitsType = (type: string): boolean =>
    type === gap || kinds.some((kind) => kind === '*' || kind === kindOf(type));
  const permitsService = (service: string): boolean =>
    permitted.some(({ name }) => name === '*' || name === service);
  const permitsStack = (wanted: string): boolean =>
    permitted.some(({ name, stack }) => name === '*' && (stack === '*' || stack === wanted));

  const forbiddenType = types.find((type) => !permitsType(type));
  const forbiddenName =
    services.find((name) => !permitsService(name)) ?? stacks.find((name) => !permitsStack(name));
  const forbidden = forbiddenType ?? (forbiddenName && `the events of ${forbiddenName}`);
  return (
    forbidden && `this client may not receive ${forbidden}: it needs a permission such as "read"`
  );
}
