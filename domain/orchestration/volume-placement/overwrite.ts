/* Texts for messages that advise `--overwrite`. Either copy may hold the real data, so they describe both, and how to keep each. */
import type { DataSummary } from '../../model/volume-home.ts';
import { shellWord } from '../../common/shell.ts';
import { bytes, utcTime } from '../../common/words.ts';
import { volumeDisplayName } from './directories.ts';

/** The fields of a copy that are known. */
interface DescribedCopy extends Partial<DataSummary> {
  readonly hostname?: string | undefined;
}

export const sizeText = (size: number | undefined): string =>
  size === undefined ? 'size unknown' : bytes(size);

/** Formats a copy's size and age: `3 MiB, last modified 2026-01-02 03:04 UTC`. */
export const summaryText = ({ bytes: size, modifiedAt }: Partial<DataSummary>): string =>
  `${sizeText(size)}, ${modifiedAt === undefined ? 'age unknown' : `last modified ${utcTime(modifiedAt)}`}`;

/**
 * Explains why a transfer does not replace the data that it has found on its target.
 * @param source the copy that a move would bring; undefined for a restore or an import
 */
export function occupiedTargetText(
  volume: string,
  target: DescribedCopy,
  source: DescribedCopy | undefined,
): string {
  const displayName = volumeDisplayName(volume);
  const incoming = source
    ? ` The copy on ${source.hostname ?? 'the source'} (${summaryText(source)}) would replace it. A newer copy may be one that a service has started empty.`
    : '';
  return (
    `the target already has data in volume ${displayName}${target.hostname ? ` on ${target.hostname}` : ''} (${summaryText(target)}).${incoming} ` +
    `To keep and use the target's data, run "natswarm volume adopt ${shellWord(displayName)} --node ${shellWord(target.hostname ?? 'NODE')}", which deletes nothing. To replace it, add --overwrite`
  );
}
