/** A position in the state log: after the record `after`, or after its change `part`. */
export interface RecordPlace {
  readonly after: number;
  readonly part?: number | undefined;
}

/** One change in the state log: the `part`th of the record `index`. */
export interface PlacedChange {
  readonly index: number;
  readonly part: number;
  /** The time of the change, ms. */
  readonly at: number;
}

/** Reports whether the change comes after the position. */
export const isAfter = ({ index, part }: PlacedChange, from: RecordPlace): boolean =>
  index > from.after || (index === from.after && from.part !== undefined && part > from.part);

/** Reports whether a history that has all changes after `record` has everything after the position. */
export const isKnownFrom = (record: number, { after, part }: RecordPlace): boolean =>
  after > record || (after === record && part === undefined);

/** Returns the position from which to continue after this change. */
export const recordPlaceOf = ({ index, part }: PlacedChange): RecordPlace => ({
  after: index,
  part,
});
