import { type ExecException, execFile } from 'node:child_process';

/** Limit of a program's output, bytes: lists of devices and rules. */
const answerBytesMax = 64 * 2 ** 20;
/** Timeout of a program, ms: they change the kernel's tables and end at once. */
const limitMs = 30_000;

/** Runs a program without a shell, with `input` as its standard input. Resolves with its output; rejects with its error message. */
export type RunProgram = (
  command: readonly [string, ...string[]],
  input?: string,
) => Promise<string>;

export const run: RunProgram = ([program, ...args], input = '') =>
  new Promise((resolve, reject) => {
    const child = execFile(
      program,
      args,
      { maxBuffer: answerBytesMax, timeout: limitMs },
      (error, stdout, stderr) => {
        if (error === null) return resolve(stdout);
        const complaint = stderr.trim() || error.message;
        reject(new Error(`${program}: ${complaint}`, { cause: error }));
      },
    );
    // A program that ends before it has read everything reports the reason itself.
    child.stdin?.on('error', () => undefined);
    child.stdin?.end(input);
  });

/** Whether a program ended without a result: it lacked permissions, or timed out. */
export function isInconclusive(error: unknown): boolean {
  const { message, cause } = error as Error;
  return (
    (cause as ExecException | undefined)?.killed === true ||
    /permission denied|not permitted|must be root/i.test(message)
  );
}

/** A rejection handler for listing firewall rules: a missing program, table or chain has none. */
export function ifNoRules(error: unknown): string {
  if (isInconclusive(error)) throw error;
  return '';
}
