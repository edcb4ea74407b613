import { InvalidArgumentError } from 'commander';
import { durationIn } from '../domain/duration.ts';

/** Parses the value of a flag such as `--since`: a time, or how long ago. */
export function timeFlag(text: string): Date {
  const ago = durationIn(text);
  const isSeconds = /^\d{9,11}(?:\.\d+)?$/.test(text.trim());
  const at = isSeconds ? Number(text) * 1_000 : Date.parse(text);
  const ms = ago === undefined ? at : Date.now() - ago;
  if (!Number.isNaN(new Date(ms).getTime())) return new Date(ms);
  throw new InvalidArgumentError(`expected 90s, 30m, 2h, 3d or a time, got "${text}".`);
}

/** Parses the value of a flag for a wait that 0 skips, ms. */
export const waitIn = (text: string): number => (durationIn(text) === 0 ? 0 : limitIn(text));

/** Parses the value of a flag such as `--timeout`, ms. */
export function limitIn(text: string): number {
  const ms = durationIn(text);
  if (ms !== undefined && ms > 0) return ms;
  throw new InvalidArgumentError('use a duration such as 90s or 10m');
}
