/** Writes to the log. `event` is a constant; everything variable is a field. A warning reports a failure. */
export type Report = (event: string, fields: object, level?: 'debug' | 'info' | 'warn') => void;

/** Runs work that is not awaited. A failure is only reported. */
export function background(work: Promise<unknown>, report: Report, event: string): void {
  work.catch((error: unknown) => {
    report(event, { error: error instanceof Error ? error.message : String(error) }, 'warn');
  });
}
