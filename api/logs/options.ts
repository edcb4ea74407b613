import { errorText } from '../../domain/common/errors.ts';
import { limits } from '../../domain/common/limits.ts';
import type { LogQuery } from '../../domain/monitoring/logs/options.ts';
import { HttpError } from '../http/errors.ts';
import { parseTimestamp, type Query } from '../http/query.ts';

/** Throws if no stream is requested; Docker checks this first. */
export function checkStreams(query: Query): void {
  if (!query.flag('stdout') && !query.flag('stderr'))
    throw new HttpError(500, 'Bad parameters: you must choose at least one stream');
}

/** Parses the query of a log request. Throws `HttpError`s with Docker's messages. */
export const logOptionsOf = (query: Query): LogQuery => ({
  stdout: query.flag('stdout'),
  stderr: query.flag('stderr'),
  follow: query.flag('follow'),
  timestamps: query.flag('timestamps'),
  details: query.flag('details'),
  tail: tailOf(query.get('tail')),
  since: sinceOf(query.get('since')),
});

function tailOf(text: string): string {
  if (text === '' || text === 'all') return 'all';
  if (!/^[+-]?[0-9]+$/.test(text))
    throw new HttpError(500, 'tail value must be a positive integer or "all"');
  const lines = Number(text);
  if (lines < 0) throw new HttpError(500, 'negative tail values not supported');
  return String(Math.min(lines, limits.logTailLinesMax));
}

function sinceOf(text: string): string {
  try {
    parseTimestamp(text);
  } catch (error) {
    throw new HttpError(500, `could not parse since timestamp: ${errorText(error)}`);
  }
  return text;
}
