import type { TaskLine } from '../../domain/logs/merge.ts';
import { incompleteLogPrefix } from '../../domain/logs/notices.ts';
import { printableText, withoutEscapes } from '../../domain/printable.ts';
import type { PageLogLine } from '../model/protocol.ts';

/** Limit for the text of a line, characters. */
const textLengthMax = 10_000;

/** @param task the name of the line's task */
export function logLine({ time, stream, text }: TaskLine, task: string): PageLogLine {
  const whole = printableText(withoutEscapes(text));
  return {
    at: Date.parse(time),
    task,
    ...(stream === 'stderr' && { isError: true }),
    text: whole.slice(0, textLengthMax),
    ...(whole.length > textLengthMax && { isCut: true }),
  };
}

/** Why a log is incomplete, as its last line. */
export const failureLine = (failure: string): PageLogLine => ({
  task: '',
  isError: true,
  text: printableText(incompleteLogPrefix + failure).slice(0, textLengthMax),
});
