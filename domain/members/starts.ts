import type { Start } from '../model/objects.ts';

export type { Start };

/** What other managers have seen of a manager's disk: its last start, and the last record in its journal. */
export interface DiskMark extends Start {
  readonly kept: number;
  /** The log's generation to which `kept` belongs. Absent if only the start is known, and in data of older versions. */
  readonly generation?: number;
}

/** The same, as stored on the disk itself. */
export interface OwnDisk {
  readonly generation: number;
  /** Recent starts, oldest first; the last one is the present one. */
  readonly starts: readonly Start[];
  /** The last record in its journal; absent if that cannot be read. */
  readonly kept?: number;
}

/** The number of starts that a disk stores. */
export const startsKept = 64;

export const isStart = ({ number, id }: { number?: unknown; id?: unknown }): boolean =>
  Number.isSafeInteger(number) && (number as number) > 0 && /^[0-9a-f]{1,64}$/.test(String(id));

/** Why the disk was rolled back: others have seen a newer state of it. Undefined if that cannot be proved. */
export function whyOlder(own: OwnDisk, seen: DiskMark | undefined): string | undefined {
  const last = own.starts.at(-1);
  if (seen === undefined || last === undefined) return undefined;
  if (seen.number > last.number)
    return older(
      `they saw server start ${seen.number}, but the disk ends at start ${last.number - 1}`,
    );
  const known = own.starts.find(({ number }) => number === seen.number);
  if (known !== undefined && known.id !== seen.id)
    return older(`they saw server start ${seen.number} with a different ID`);
  if (own.kept !== undefined && own.kept < seen.kept && !hasGoneOver(own, seen))
    return older(`they saw record ${seen.kept}, but the journal ends at ${own.kept}`);
  return undefined;
}

/** A manager that joins a generation has an empty journal there, and a disk in a later generation is not older. */
const hasGoneOver = ({ generation }: OwnDisk, seen: DiskMark): boolean =>
  seen.generation !== undefined && generation > seen.generation;

const older = (seen: string): string =>
  `other managers have seen a newer state of this disk (${seen})`;

/** Merges a new report about a disk with the known one. A newer start replaces it. */
export function laterMark(seen: DiskMark | undefined, told: DiskMark): DiskMark {
  if (seen === undefined || told.number > seen.number) return told;
  if (told.number < seen.number || told.id !== seen.id) return seen;
  const [before = 0, now = 0] = [seen.generation, told.generation];
  return now > before || (now === before && told.kept > seen.kept) ? told : seen;
}
