/** Selects events. An event must match each list that is given. */
export interface EventFilter {
  /** Types, such as `natswarm.task.failed`, or all of a kind: `natswarm.task.*`. */
  readonly types?: readonly string[] | undefined;
  /** Names of services, for their own events and those of their tasks. */
  readonly services?: readonly string[] | undefined;
  readonly stacks?: readonly string[] | undefined;
}

interface Filtered {
  readonly type: string;
  readonly data: Readonly<Record<string, unknown>>;
}

function serviceOf({ type, data }: Filtered): unknown {
  if (type.startsWith('natswarm.service.')) return data['name'];
  return (data['service'] as { readonly name?: string } | undefined)?.name;
}

const isOfType = (type: string, wanted: string): boolean =>
  wanted.endsWith('.*') ? type.startsWith(wanted.slice(0, -1)) : type === wanted;

export const matchesFilter = ({ types, services, stacks }: EventFilter, event: Filtered): boolean =>
  (types?.some((wanted) => isOfType(event.type, wanted)) ?? true) &&
  (services?.some((name) => name === serviceOf(event)) ?? true) &&
  (stacks?.some((name) => name === event.data['stack']) ?? true);

/** Why the filter could never match as its author means it; undefined if it is valid. */
export function filterError(filter: EventFilter): string | undefined {
  const empty = (['types', 'services', 'stacks'] as const).find((key) => filter[key]?.length === 0);
  return empty && `"${empty}" is empty, so no event would match; leave it out to match all`;
}
