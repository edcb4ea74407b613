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

/** The exit code of iptables for a resource problem, such as a lock that it could not acquire. */
const resourceProblemCode = 4;
/** A launcher's shell reports a program that a signal has killed with this code plus the signal's number. */
const signalCodeBase = 128;

/**
 * Handles a failure to list firewall rules. Returns '', which stands for no rules, if the program is missing or has exited with its own
 * error code, as it does for a missing table or chain. Rethrows every other error, because the rules may be intact.
 */
export function ifNoRules(error: unknown): string {
  if (isInconclusive(error)) throw error;
  // The cause is an `Exit`, whose code is null after a signal, or the error of a failed spawn, whose code is a string.
  const code = ((error as Error).cause as Exit | NodeJS.ErrnoException | undefined)?.code;
  const isMissing = code === 'ENOENT';
  const hasOwnExitCode = typeof code === 'number' && code < signalCodeBase;
  if (isMissing || (hasOwnExitCode && code !== resourceProblemCode)) return '';
  throw error;
}
