// The only file that starts processes. No shell interprets a command.

import {
  type ChildProcess,
  type ChildProcessWithoutNullStreams,
  type SpawnOptions,
  spawn,
} from 'node:child_process';
import { once } from 'node:events';
import { boundCommand } from './bound-command.ts';

export interface ProcessOptions
  extends Pick<SpawnOptions, 'cwd' | 'env' | 'stdio' | 'detached' | 'killSignal'> {
  /** Kills the process when it ends; by default with SIGKILL. */
  readonly scope?: AbortSignal | undefined;
  /** Kills the process after this time. */
  readonly timeoutMs?: number;
  /** Whether the kernel kills the process when this one dies. Needs Linux. */
  readonly isBound?: boolean;
  /** Kills the process when this one exits. If it is `detached`, that includes its own children. */
  readonly endsAtExit?: boolean;
  /** The number of characters to keep from the end of the error output. */
  readonly stderrMax?: number;
  /** Kills the process as soon as its error output matches, and ignores the rest. */
  readonly giveUpOn?: RegExp | undefined;
}

/** How a process ended. */
export interface Exit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  /** The end of the error output, trimmed. */
  readonly stderr: string;
  readonly isTimedOut: boolean;
}

/** A stream is null unless `stdio` makes it a pipe, which is the default. */
export type Child = ChildProcessWithoutNullStreams & {
  /**
   * Settles when the process has exited and its error output is closed; it need not be awaited. Rejects if the process could not
   * start, or with the reason of the scope.
   */
  readonly ended: Promise<Exit>;
};

/** The most standard output that `outcomeOf` collects, in characters. */
export const outputMax = 64 * 2 ** 20;

/** Appends `piece` to `tail`, and keeps about the last `max` characters. A truncated text begins with "…". */
export function tailWith(tail: string, piece: string, max = 1_000): string {
  const text = tail + piece;
  // The word that was cut is dropped completely, because its rest could be the end of a URL's password.
  // A tail of only "…" means that this word continues in `piece`.
  const isCut = text.length > max || tail === '…';
  return isCut ? text.slice(-max - 1).replace(/^\S*/, '…') : text;
}

function killAtExit(child: ChildProcess, { detached, killSignal = 'SIGKILL' }: SpawnOptions): void {
  const { pid } = child;
  if (pid === undefined) return;
  const kill = (): boolean => process.kill(detached ? -pid : pid, killSignal);
  process.once('exit', kill);
  child.once('exit', () => process.off('exit', kill));
}

/** Starts a program, and collects the end of its error output. Throws if the scope is already aborted. */
export function startProcess(
  command: readonly string[],
  { scope, timeoutMs, isBound, endsAtExit, stderrMax, giveUpOn, ...options }: ProcessOptions = {},
): Child {
  scope?.throwIfAborted();
  const [program = '', ...args] = isBound ? boundCommand(command, process.pid) : command;
  const child = spawn(program, args, options);
  // Errors of the pipes are ignored, because the exit code explains a broken pipe. `ended` reports a failure to start.
  for (const emitter of [child, ...(child.stdio ?? [])]) emitter?.on('error', () => undefined);
  const kill = (): void => {
    child.kill(options.killSignal ?? 'SIGKILL');
    // The process's own children may keep the pipe open, so it is closed from this end.
    child.stdout?.destroy();
  };
  if (endsAtExit) killAtExit(child, options);
  const stderrTail = collectStderr(child, { stderrMax, giveUpOn }, kill);
  let isTimedOut = false;
  const expire = (): void => {
    isTimedOut = true;
    kill();
    child.stderr?.destroy();
  };
  const timer = timeoutMs === undefined ? undefined : setTimeout(expire, timeoutMs);
  child.once('close', () => clearTimeout(timer));
  scope?.addEventListener('abort', kill);
  const ended = Promise.all([once(child, 'exit'), child.stderr && once(child.stderr, 'close')])
    .finally(() => scope?.removeEventListener('abort', kill))
    .then((): Exit => {
      scope?.throwIfAborted();
      return {
        code: child.exitCode,
        signal: child.signalCode,
        stderr: stderrTail().trim(),
        isTimedOut,
      };
    });
  // Callers need not await `ended`, so its rejection must not count as unhandled.
  ended.catch(() => undefined);
  return Object.assign(child as ChildProcessWithoutNullStreams, { ended });
}

/** Collects the end of the error output, and returns a function that reads it. Once it matches `giveUpOn`, `kill` is called. */
function collectStderr(
  child: ChildProcess,
  { stderrMax, giveUpOn }: { stderrMax: number | undefined; giveUpOn: RegExp | undefined },
  kill: () => void,
): () => string {
  let tail = '';
  child.stderr?.setEncoding('utf8').on('data', (chunk: string) => {
    const hasGivenUp = giveUpOn?.test(tail);
    if (hasGivenUp) return;
    tail = tailWith(tail, chunk, stderrMax);
    if (giveUpOn?.test(tail)) kill();
  });
  return () => tail;
}

export interface Outcome extends Exit {
  readonly stdout: string;
}

/** Writes the input, and waits for the output and the exit. Rejects like `ended`, and if the output exceeds 64 MiB. */
export async function outcomeOf(child: Child, input?: string | Uint8Array): Promise<Outcome> {
  child.stdin?.end(input);
  let stdout = '';
  child.stdout?.setEncoding('utf8').on('data', (chunk: string) => {
    stdout += chunk;
    if (stdout.length <= outputMax) return;
    child.kill('SIGKILL');
    child.stdout.destroy(new Error(`the output of ${child.spawnfile} is too long`));
  });
  const [exit] = await Promise.all([child.ended, child.stdout && once(child.stdout, 'close')]);
  return { ...exit, stdout };
}

/** Runs a program to its end, and keeps up to a million characters of its error output. */
export const runProcess = async (
  command: readonly string[],
  { input, ...options }: ProcessOptions & { readonly input?: string | undefined } = {},
): Promise<Outcome> =>
  outcomeOf(startProcess(command, { stderrMax: 1_000_000, ...options }), input);

/** Explains a failure by the error output, or else by how the process ended. Timeouts are always named: the output may only warn. */
export function failureOf({ code, signal, stderr, isTimedOut }: Exit): string {
  if (isTimedOut) return stderr ? `timed out: ${stderr}` : 'timed out';
  return stderr || (signal ?? `exit code ${code}`);
}
