import type { Socket } from 'node:net';
import { PassThrough, type Readable, type Writable } from 'node:stream';
import { text } from 'node:stream/consumers';
import type { Labels } from '../../domain/model/spec.ts';
import type { DataSummary } from '../../domain/model/volume-home.ts';
import {
  parseSummary,
  summaryFlags,
} from '../../domain/orchestration/volume-placement/disk-usage.ts';
import { mountsBelow } from '../mounts.ts';
import { type Exit, failureOf, startProcess } from '../../lib/process.ts';
import { firstToEnd } from '../../lib/scopes.ts';
import { bulkCommand, oomKills } from './bulk-programs.ts';
import { type Sandbox, sandboxed } from './sandbox.ts';

/** Runs the external programs that read and copy volumes, such as restic, rsync, tar and du. */

export interface LaunchOptions {
  readonly scope: AbortSignal;
  readonly cwd?: string;
  /** The name in error messages; by default, the program's. */
  readonly name?: string;
  readonly env?: Labels;
  /** An exit code that also means success. */
  readonly tolerated?: number | undefined;
  /** The program is stopped and fails when its stderr matches this pattern. */
  readonly giveUpOn?: RegExp | undefined;
  readonly sandbox?: Sandbox;
}

export interface Launched {
  readonly stdin: Writable;
  readonly stdout: Readable;
  /** The program's file descriptor 3. */
  readonly channel: Socket;
  /** Settles when the program has ended. Rejects with the end of its error output. */
  readonly done: Promise<void>;
}

/** Throws unless the exit code is 0 or `tolerated`. */
export function requireSuccess(name: string, exit: Exit, tolerated = 0): void {
  if (exit.code !== 0 && exit.code !== tolerated) throw failure(name, exit);
}

const failure = (name: string, exit: Exit): Error =>
  new Error(`${name} failed: ${failureOf(exit).replaceAll(/\s+/g, ' ')}`, { cause: exit });

interface FailureCause {
  readonly code?: Exit['code'];
  readonly isOutOfMemory?: boolean;
}

const causeOf = (error: unknown): FailureCause | undefined =>
  (error as Error).cause as FailureCause | undefined;

/** Returns the exit code from the error of a failed program. */
export const exitCodeIn = (error: unknown): unknown => causeOf(error)?.code;

/** Reports whether the kernel has killed the program for lack of memory. That proves nothing about the data that it was reading. */
export const isOutOfMemory = (error: unknown): boolean => causeOf(error)?.isOutOfMemory === true;

/** A timeout, and the error or message with which the work then fails. */
export interface Limit {
  readonly ms?: number | undefined;
  readonly why?: string | Error | undefined;
}

/** Starts a program with the priorities of `bulk-programs.ts`. It is stopped when the scope ends or this process exits. */
export function launch(
  command: readonly string[],
  { scope, cwd, env, name = command[0] ?? '', tolerated, giveUpOn, sandbox }: LaunchOptions,
): Launched {
  const killsBefore = oomKills();
  const child = startProcess(bulkCommand(sandbox ? sandboxed(command, sandbox) : command), {
    cwd,
    env: { PATH: process.env['PATH'], ...env },
    stdio: ['pipe', 'pipe', 'pipe', 'pipe'],
    scope,
    isBound: true,
    giveUpOn,
  });
  const stdout = child.stdout.pipe(new PassThrough()).on('error', () => undefined);
  child.stdout.on('close', () => child.stdout.readableEnded || stdout.end());
  const done = child.ended.then((exit) => {
    if (giveUpOn?.test(exit.stderr)) throw failure(name, exit);
    // This is checked before `tolerated`, because even a tolerated exit code may mean that the kernel has killed a child of the program.
    if (exit.code !== 0 && oomKills() > killsBefore)
      throw new Error(`${name} failed because the node ran out of memory`, {
        cause: { code: exit.code, isOutOfMemory: true },
      });
    requireSuccess(name, exit, tolerated);
  });
  // Avoids an unhandled rejection, because callers may read the output before they await `done`.
  done.catch(() => undefined);
  return { stdin: child.stdin, stdout, channel: child.stdio[3] as Socket, done };
}

/** Runs a program without input, and resolves with its stdout. Rejects if the program fails. */
export const outputOf = async (
  command: readonly string[],
  options: LaunchOptions,
): Promise<string> => readOutput(launch(command, options));

/** Closes a launched program's stdin, and resolves with its stdout once the program has succeeded. */
export async function readOutput({ stdin, stdout, done }: Launched): Promise<string> {
  stdin.end();
  return (await Promise.all([text(stdout), done]))[0];
}

export const writeTo = (stream: Writable, data: Uint8Array): Promise<void> =>
  new Promise((resolve, reject) => {
    stream.write(data, (error) => (error ? reject(error) : resolve()));
  });

/**
 * Runs work in a child scope. That scope is aborted when the work ends, which stops any programs that the work has launched.
 * After `ms`, the scope is aborted and the work fails with `why`. The work can call `extend` to restart that timer.
 */
export async function withPrograms<T>(
  scope: AbortSignal,
  work: (scope: AbortSignal, extend: () => void) => Promise<T>,
  { ms, why }: Limit = {},
): Promise<T> {
  const end = new AbortController();
  const expire = (): void => end.abort(why instanceof Error ? why : new Error(why));
  const timer = ms === undefined ? undefined : setTimeout(expire, Math.min(ms, 2 ** 31 - 1));
  try {
    return await work(firstToEnd([scope, end.signal]), () => timer?.refresh());
  } catch (error) {
    throw end.signal.aborted ? end.signal.reason : error;
  } finally {
    clearTimeout(timer);
    end.abort();
  }
}

/** Writes all cached changes of the file system that contains `dir` to the disk. */
export const flushDisk = (dir: string, scope: AbortSignal): Promise<unknown> =>
  outputOf(['sync', '--file-system', dir], { scope });

/** Runs du and resolves with its output. Files that vanish meanwhile make du fail, which is tolerated; they are not counted. */
async function du(path: string, flags: readonly string[], scope: AbortSignal): Promise<string> {
  // -x skips other file systems. It is passed only if something is mounted below, because it also omits an overlay file system's files.
  const oneFileSystem = (await mountsBelow(path)).length > 0 ? ['-x'] : [];
  return outputOf(['du', ...flags, ...oneFileSystem, '--', path], { scope, tolerated: 1 });
}

export const diskUsage = async (path: string, scope: AbortSignal): Promise<number> =>
  Number.parseInt(await du(path, ['-sHB1'], scope), 10) || 0;

/** Measures a directory's size and, if this du supports it, its age. */
export async function summarize(path: string, scope: AbortSignal): Promise<DataSummary> {
  const output = await du(path, summaryFlags, scope);
  return output === '' ? { bytes: await diskUsage(path, scope) } : parseSummary(output);
}
