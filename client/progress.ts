/** Writes progress to stderr; the command's result goes to stdout. */
export const progress = (text: string): boolean => process.stderr.write(`${text}\n`);

/** Time until a wait is first reported, ms; doubles each time. */
const firstReportMs = 2_000;

/** Awaits the work, and prints `what` with the elapsed time at growing intervals until it finishes. */
export async function withProgress<T>(what: string, work: Promise<T>): Promise<T> {
  const began = performance.now();
  let timer: NodeJS.Timeout | undefined;
  const reportAfter = (ms: number): void => {
    timer = setTimeout(() => {
      progress(`… ${what}, ${Math.round((performance.now() - began) / 1_000)} s`);
      reportAfter(2 * ms);
    }, ms);
  };
  reportAfter(firstReportMs);
  try {
    return await work;
  } finally {
    clearTimeout(timer);
  }
}

let lastStatus = '';

/** Writes progress unless it repeats the last status, so that a poll may call it each time. */
export function showStatus(line: string): void {
  if (line !== lastStatus) progress(line);
  lastStatus = line;
}

export const showWarning = (text: string): void => showStatus(`Warning: ${text}`);
