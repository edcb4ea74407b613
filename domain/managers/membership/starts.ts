import type { Start } from '../../model/objects.ts';

/**
 * Detects that a manager's disk was rolled back, for example to a VM snapshot. Each start of its nats-server gets a number and an ID,
 * which the disk stores and the other managers remember. A disk that lacks what they have seen is an older copy.
 */

export type { Start };

/** What other managers have seen of a manager's disk: its last start, and in `kept` the last record in its journal. */
export interface DiskMark extends Start {
  readonly kept: number;
  /** The log's generation to which `kept` belongs. Absent if only the start is known, and in data of older versions. */
  readonly generation?: number;
}

/** The start history and the journal position, as a manager's own disk has them. */
export interface OwnDisk {
  readonly generation: number;
  /** Recent starts, oldest first; the last one is the present one. */
  readonly starts: readonly Start[];
  /** The last record in its journal; absent if that cannot be read. */
  readonly kept?: number;
}

/** The number of starts that a disk stores. */
export const startsRetained = 64;

export const isStart = ({ number, id }: { number?: unknown; id?: unknown }): boolean =>
  Number.isSafeInteger(number) && (number as number) > 0 && /^[0-9a-f]{1,64}$/.test(String(id));

/** Returns the evidence that the disk was rolled back, because others have seen a newer state of it, or undefined if there is none. */
export function rollbackEvidence(own: OwnDisk, seen: DiskMark | undefined): string | undefined {
  const last = own.starts.at(-1);
  if (seen === undefined || last === undefined) return undefined;
  // `last` is the present start, which this boot has added. The disk's history ended one start earlier.
  if (seen.number > last.number)
    return rollbackText(
      `they saw server start ${seen.number}, but the disk ends at start ${last.number - 1}`,
    );
  const known = own.starts.find(({ number }) => number === seen.number);
  if (known !== undefined && known.id !== seen.id)
    return rollbackText(`they saw server start ${seen.number} with a different ID`);
  if (own.kept !== undefined && own.kept < seen.kept && !isInLaterGeneration(own, seen))
    return rollbackText(`they saw record ${seen.kept}, but the journal ends at ${own.kept}`);
  return undefined;
}

/**
 * Reports whether the disk is in a later generation of the log than others have seen.
 * Its journal may then be shorter without being older, because a manager that joins a generation starts with an empty one.
 */
const isInLaterGeneration = ({ generation }: OwnDisk, seen: DiskMark): boolean =>
  seen.generation !== undefined && generation > seen.generation;

const rollbackText = (seen: string): string =>
  `other managers have seen a newer state of this disk (${seen})`;

/**
 * Returns the later of the known mark and a newly reported one: by start, then by generation, and then by record.
 * A report with the same start number but another ID is ignored, because the known mark is the proof of that rollback.
 */
export function laterMark(seen: DiskMark | undefined, reported: DiskMark): DiskMark {
  if (seen === undefined || reported.number > seen.number) return reported;
  if (reported.number < seen.number || reported.id !== seen.id) return seen;
  const [knownGeneration = 0, reportedGeneration = 0] = [seen.generation, reported.generation];
  return reportedGeneration > knownGeneration ||
    (reportedGeneration === knownGeneration && reported.kept > seen.kept)
    ? reported
    : seen;
}
