/** The three-way merge of a release's service spec with the changes that others have made since it was submitted. */
import type { ServiceSpec } from '../model/spec.ts';
import { isRecord, plainFields, sameData } from '../common/same-data.ts';

export interface Versions<Value> {
  /** The value when the release was submitted. */
  readonly base: Value;
  /** The release's value. It wins if both sides have changed a field. */
  readonly wanted: Value;
  /** The value that the service has now. */
  readonly present: Value;
  /** What an automatic rollback may have restored. That does not count as a change. */
  readonly fallbacks: readonly Value[];
}

type Entries = ReadonlyMap<string, unknown>;
type KeyOf = (item: unknown) => string;

const byFields =
  (...names: readonly string[]): KeyOf =>
  (item) =>
    JSON.stringify(names.map((name) => plainFields(item)?.[name]));
const byValue: KeyOf = (item) => JSON.stringify(item);
const byFile: KeyOf = (item) => byFields('Name')(plainFields(item)?.['File']);

/** The lists that are merged item by item. Any other list, such as a command, is one value. */
const itemKeys: ReadonlyMap<string, KeyOf> = new Map([
  ['Env', (item) => String(item).replace(/=.*/s, '')],
  ['Mounts', byFields('Target')],
  ['Networks', byFields('Target')],
  ['Ports', byFields('Protocol', 'PublishedPort')],
  ['Ulimits', byFields('Name')],
  ['Secrets', byFile],
  ['Configs', byFile],
  ['Constraints', byValue],
  ['Preferences', byValue],
  ['Hosts', byValue],
  ['Groups', byValue],
  ['CapabilityAdd', byValue],
  ['CapabilityDrop', byValue],
]);

/** The objects that are merged as one value, because their fields make sense only together. */
const indivisible: ReadonlySet<string> = new Set(['Mode', 'LogDriver']);

const mapVersions = <From, To>(all: Versions<From>, map: (one: From) => To): Versions<To> => ({
  base: map(all.base),
  wanted: map(all.wanted),
  present: map(all.present),
  fallbacks: all.fallbacks.map(map),
});

/** Reports whether somebody else has changed the value, other than by an automatic rollback. */
const isChanged = ({ base, present, fallbacks }: Versions<unknown>): boolean =>
  ![base, ...fallbacks].some((one) => sameData(one, present));

const mergeValue = (all: Versions<unknown>): unknown =>
  isChanged(all) && sameData(all.wanted, all.base) ? all.present : all.wanted;

function mergeEntries(
  all: Versions<Entries>,
  merge: (values: Versions<unknown>, key: string) => unknown,
): readonly (readonly [string, unknown])[] {
  return [...new Set([...all.present.keys(), ...all.wanted.keys()])].flatMap((key) => {
    const values = mapVersions(all, (one) => one.get(key));
    const merged = merge(values, key);
    return merged === undefined ? [] : [[key, merged] as const];
  });
}

function mergeList(all: Versions<unknown>, keyOf: KeyOf): unknown {
  const lists = mapVersions(all, (one) => (one ?? []) as readonly unknown[]);
  const items = mapVersions(lists, (list) => new Map(list.map((item) => [keyOf(item), item])));
  const hasDuplicates =
    items.wanted.size < lists.wanted.length || items.present.size < lists.present.length;
  // Items with the same key cannot be matched, so the list is merged as one value.
  if (hasDuplicates) return mergeValue(all);
  const merged = mergeEntries(items, mergeValue).map(([, item]) => item);
  return merged.length > 0 ? merged : undefined;
}

/**
 * Merges one field, recursively. If nobody else has changed the field, the release's value is used. Otherwise the lists in `itemKeys` are
 * merged by item, objects by field, and anything else as one value. `sides` are the two competing values.
 */
function mergeField(all: Versions<unknown>, name: string): unknown {
  if (!isChanged(all)) return all.wanted;
  const sides = [all.wanted, all.present];
  const keyOf = itemKeys.get(name);
  if (keyOf && sides.some(Array.isArray)) return mergeList(all, keyOf);
  if (!sides.some(isRecord) || indivisible.has(name)) return mergeValue(all);
  // An empty map is omitted from a spec. Any other missing object was removed as a whole.
  if (!sides.every(isRecord) && name !== 'Labels' && name !== 'Sysctls') return mergeValue(all);
  const fields = mapVersions(all, (one) => new Map(Object.entries(plainFields(one) ?? {})));
  const merged = mergeEntries(fields, mergeField);
  return merged.length > 0 || sides.every(isRecord) ? Object.fromEntries(merged) : undefined;
}

/** Returns the release's spec, plus the changes that others have made to fields which the release leaves alone. */
export const mergeSpec = (all: Versions<ServiceSpec>): ServiceSpec =>
  mergeField(all, '') as ServiceSpec;
