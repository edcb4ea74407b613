import type { LogChunk } from '../../../domain/monitoring/logs/frames.ts';

/** The node with a followed log does not reply; the lines continue when it is back. */
export interface NodeAway {
  readonly away: string;
}

/** Log rotation has deleted lines of a followed log before they were read. */
export interface LinesDeleted {
  /** The time of the line before them, ms. */
  readonly deletedAfter: number;
  /** Set if nothing can confirm the gap, because the lines around it are deleted too. */
  readonly isGuess?: true;
}

/** A batch of lines, or the reason why some are missing. */
export type LogItem = readonly LogChunk[] | NodeAway | LinesDeleted;

export const isLines = (item: LogItem): item is readonly LogChunk[] => Array.isArray(item);
