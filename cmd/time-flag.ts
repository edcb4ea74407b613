import { InvalidArgumentError } from 'commander';
import { durationIn } from '../domain/common/duration.ts';
import { timestampIn } from '../domain/common/timestamp.ts';

/** Parses the value of a flag such as `--since`: a timestamp, or how long ago. */
export function timeFlag(text: string): Date {
  // A number needs a unit. Even 0 could mean now, or 1970 as in Docker.
  const ago = text.trim() === '0' ? undefined : durationIn(text);
  const ms = ago === undefined ? timestampIn(text) : Math.max(0, Date.now() - ago);
  if (ms !== undefined) return new Date(ms);
  throw new InvalidArgumentError(
    'expected 90s, 30m, 2h, 3d, or a valid timestamp such as 2026-12-24T18:00 (local time) or 2026-12-24T18:00:00Z.',
  );
}

/** Parses the value of a flag for a wait that 0 skips, ms. */
export const parseWaitMs = (text: string): number =>
  durationIn(text) === 0 ? 0 : parseTimeoutMs(text);

/** Parses the value of a flag such as `--timeout`, ms. */
export function parseTimeoutMs(text: string): number {
  const ms = durationIn(text);
  if (ms !== undefined && ms > 0) return ms;
  throw new InvalidArgumentError('use a duration such as 90s or 10m');
}
