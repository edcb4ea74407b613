import { createInterface } from 'node:readline';
import { type Exit, failureOf, runProcess, startProcess } from '../lib/process.ts';
import { launch } from './launcher.ts';

/** Timeout of a program, ms: they change the kernel's tables and end at once. */
const limitMs = 30_000;

/** Runs a program without a shell, with `input` as its standard input. Resolves with its output; rejects with its error message. */
export type RunProgram = (
  command: readonly [string, ...string[]],
  input?: string,
) => Promise<string>;

const runner =
  (start: typeof launch): RunProgram =>
  async (command, input) => {
    const [program] = command;
    const { stdout, ...exit } = await start(command, { input, timeoutMs: limitMs }).catch(
      (cause: Error) => Promise.reject(new Error(`${program}: ${cause.message}`, { cause })),
    );
    if (exit.code === 0 && !exit.isTimedOut) return stdout;
    throw new Error(`${program}: ${failureOf(exit)}`, { cause: exit });
  };

/** Runs a program as a direct child of this process. */
export const run: RunProgram = runner(runProcess);

/** Runs a program through a launcher, which is cheaper than `run`. Use it only for programs that leave no process and get no secrets. */
export const runTool: RunProgram = runner(launch);

/** Follows both outputs of a program until the scope or this process ends. Returns its PID. */
export function follow(
  command: readonly string[],
  onLine: (line: string) => void,
  onFailure: (error: Error) => void,
  scope: AbortSignal,
): number | undefined {
  const child = startProcess(command, { isBound: true, scope });
  for (const output of [child.stdout, child.stderr]) createInterface(output).on('line', onLine);
  const fail = (why: string): void => {
    if (!scope.aborted) onFailure(new Error(`${command.join(' ')} ended: ${why}`));
  };
  child.ended.then(failureOf, ({ message }: Error) => message).then(fail, fail);
  return child.pid;
}

/** Reports whether a program failed without a result, because it lacked permissions or timed out. */
export function isInconclusive(error: unknown): boolean {
  const { message, cause } = error as Error;
  return (
    (cause as Exit | undefined)?.isTimedOut === true ||
    /permission denied|not permitted|must be root/i.test(message)
  );
}

/**
 * Handles a failure to list firewall rules. Rethrows a timeout or a permission error (`isInconclusive`). For every other error, it returns
 * '', which stands for no rules. That is meant for a missing program, table or chain, but the cause of the error is not checked.
 */
export function ifNoRules(error: unknown): string {
  if (isInconclusive(error)) throw error;
  return '';
}
