import { isRecord } from '../../domain/common/same-data.ts';
import { childPath, fieldsOf, hasNames } from '../read/fields.ts';

export type Fields = Readonly<Record<string, unknown>>;

/** Receives one line for a field that is left out or changed. A `remark` needs no action. */
export type Note = (field: string, instead: string, kind?: 'remark') => void;

const isEmpty = (value: unknown): boolean =>
  value === undefined || (isRecord(value) && Object.keys(value).length === 0);

/** Leaves out fields without a value and empty objects, which Compose writes for absent ones. */
export const withoutEmptyFields = (fields: Fields): Fields =>
  Object.fromEntries(Object.entries(fields).filter(([, value]) => !isEmpty(value)));

export const mapped = <T, U>(
  all: Readonly<Record<string, T>>,
  map: (one: T, name: string) => U,
): Readonly<Record<string, U>> =>
  Object.fromEntries(Object.entries(all).map(([name, one]) => [name, map(one, name)]));

/**
 * Returns the value with only the fields that `docker stack deploy` applies. Calls `note` for each other field that nothing else handles.
 * @param place The value's section in the table of fields.ts, such as `services.*.ports`.
 * @param path The value's path as shown to the user, relative to the object that the note names.
 */
export function supportedFields(value: unknown, place: string, note: Note, path = ''): unknown {
  if (Array.isArray(value)) return value.map((one) => supportedFields(one, place, note, path));
  if (!isRecord(value)) return value;
  const entries = Object.entries(value).filter(([name]) => !name.startsWith('x-'));
  // The keys of this section are user-chosen names, such as those of services, so all of them are kept.
  if (hasNames(place))
    return Object.fromEntries(
      entries.map(([name, one]) => [
        name,
        supportedFields(one, childPath(place, '*'), note, childPath(path, name)),
      ]),
    );
  const known = fieldsOf(place);
  // A section that the table lacks is passed on whole.
  if (known === undefined) return value;
  const supported: Record<string, unknown> = {};
  for (const [name, one] of entries) {
    if (one === null) continue;
    const field = known.get(name) ?? { instead: 'ignored; unknown to this version of natswarm' };
    // `deployed` marks a field that `docker stack deploy` applies, and an object explains one that is ignored. Any other field is
    // handled elsewhere, so it is dropped without a note.
    if (field === 'deployed')
      supported[name] = supportedFields(one, childPath(place, name), note, childPath(path, name));
    else if (typeof field === 'object') note(childPath(path, name), field.instead, field.kind);
  }
  return withoutEmptyFields(supported);
}
