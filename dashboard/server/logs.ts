import type { TaskLine } from '../../domain/monitoring/logs/merge.ts';
import { printableText, withoutEscapes } from '../../domain/common/printable.ts';
import type { PageLogLine } from '../model/protocol.ts';

/** Limit for the text of a line, characters. */
const textLengthMax = 10_000;

const graphemes = new Intl.Segmenter('en', { granularity: 'grapheme' });

/** Truncates a text to the limit, between two graphemes, because an emoji has several code units. */
const truncated = (text: string): string =>
  text.length <= textLengthMax
    ? text
    : text.slice(0, graphemes.segment(text).containing(textLengthMax)?.index);

/**
 * Converts a task's log line for the browser: without escape sequences and control characters, and truncated.
 * @param task the name of the line's task
 */
export function logLine({ time, stream, text }: TaskLine, task: string): PageLogLine {
  const whole = printableText(withoutEscapes(text));
  return {
    at: Date.parse(time),
    task,
    ...(stream === 'stderr' && { isError: true }),
    text: truncated(whole),
    ...(whole.length > textLengthMax && { isCut: true }),
  };
}

/** Returns a last line that reports why the log is incomplete. */
export const failureLine = (failure: string): PageLogLine => ({
  task: '',
  isError: true,
  text: truncated(printableText(`The log is incomplete: ${failure}`)),
});
