import type { RecordPlace } from '../record-place.ts';

/** `GENERATION.INDEX.PART`. A gap's part is `gap`, which stands for the end of that record. */
const form = /^\d{1,15}\.(\d{1,15})\.(?:(\d{1,9})|gap)$/;

export const isEventId = (id: string): boolean => form.test(id);

/** The position from which to continue after the event. Undefined if `id` is not an event's ID. */
export function placeAfter(id: string): RecordPlace | undefined {
  const [, index, part] = form.exec(id) ?? [];
  if (index === undefined) return undefined;
  return { after: Number(index), ...(part !== undefined && { part: Number(part) }) };
}

/** The type of the event that reports lost events. */
export const gap = 'natswarm.gap';

/** 0 if `id` is not an event's ID. */
export const generationOf = (id: string): number => (isEventId(id) ? Number.parseInt(id, 10) : 0);

/** @param index the last record whose events may be lost */
export const gapId = (generation: number, index: number): string => `${generation}.${index}.gap`;

const end = Number.POSITIVE_INFINITY;

export const isLater = (place: RecordPlace, than: RecordPlace): boolean =>
  place.after === than.after ? (place.part ?? end) > (than.part ?? end) : place.after > than.after;
