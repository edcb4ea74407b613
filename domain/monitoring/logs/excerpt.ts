/** How many lines of a log are read, how many at its end are always shown, and how many may be added for an error message. */
export const excerptLines = { read: 200, tail: 10, message: 10 } as const;
/** An error's properties and a package manager's report may follow a stack trace. After more lines, the trace is taken as unrelated. */
const linesAfterTraceMax = 50;

const isFrame = (line: string): boolean => /^\s+at \S/.test(line);
const continuesTrace = (line: string): boolean => /^(?:\s\s|\t|\s*$)/.test(line);
const namesError = (line: string): boolean => /(?:error|exception)(?: \[\w+\])?:/i.test(line);

/** Returns the end of a log. If a stack trace has pushed its error message out of that, the message is put in front. */
export function excerptOf(lines: readonly string[]): readonly string[] {
  const tailStart = Math.max(0, lines.length - excerptLines.tail);
  const start = messageStart(lines);
  if (start === undefined || start >= tailStart) return lines.slice(tailStart);
  const end = start + excerptLines.message;
  if (end >= tailStart) return lines.slice(start);
  return [...lines.slice(start, end), '…', ...lines.slice(tailStart)];
}

/** Returns the index at which the message of the last stack trace begins, or undefined if no trace is near the end. */
function messageStart(lines: readonly string[]): number | undefined {
  const lastFrame = lines.findLastIndex(isFrame);
  if (lastFrame < 0 || lines.length - lastFrame > linesAfterTraceMax) return undefined;
  const aboveTrace = lines.slice(0, lastFrame).findLastIndex((line) => !continuesTrace(line));
  if (aboveTrace < 0) return undefined;
  // a message may have several lines, as "Cannot find module" has with its require stack
  const first = lines.slice(0, aboveTrace + 1).findLastIndex(namesError);
  const isSameError =
    first >= 0 &&
    aboveTrace - first < 2 * excerptLines.message &&
    !lines.slice(first, aboveTrace).some(isFrame);
  return isSameError ? first : aboveTrace;
}
