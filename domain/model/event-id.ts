import type { RecordPlace } from '../common/record-place.ts';

/**
 * An event ID is `GENERATION.INDEX.PART`: the generation of the state log, the index of a record in it, and the event's position in
 * that record. An event that reports lost events has the part `gap`, which stands for the end of the record.
 */
const eventIdPattern = /^\d{1,15}\.(\d{1,15})\.(?:(\d{1,9})|gap)$/;

export const isEventId = (id: string): boolean => eventIdPattern.test(id);

/** Returns the position from which to continue after the event, or undefined if `id` is not an event ID. */
export function placeAfter(id: string): RecordPlace | undefined {
  const [, index, part] = eventIdPattern.exec(id) ?? [];
  if (index === undefined) return undefined;
  return { after: Number(index), ...(part !== undefined && { part: Number(part) }) };
}

/** The type of the event that reports lost events. */
export const gap = 'natswarm.gap';

/** Returns the log generation in an event ID, or 0 if `id` is not one. */
export const generationOf = (id: string): number => (isEventId(id) ? Number.parseInt(id, 10) : 0);

/**
 * Returns the ID of the event that reports lost events.
 * @param index the last record whose events may be lost
 */
export const gapId = (generation: number, index: number): string => `${generation}.${index}.gap`;

/** A position without a part is the end of its record, and so is later than all of its parts. */
const end = Number.POSITIVE_INFINITY;

export const isLater = (place: RecordPlace, than: RecordPlace): boolean =>
  place.after === than.after ? (place.part ?? end) > (than.part ?? end) : place.after > than.after;
