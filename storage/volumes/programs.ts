import { spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Socket } from 'node:net';
import { PassThrough, type Readable, type Writable } from 'node:stream';
import { text } from 'node:stream/consumers';
import type { Labels } from '../../domain/model/spec.ts';
import { boundCommand } from '../../lib/bound-command.ts';
import { firstToEnd } from '../../lib/scopes.ts';
import { type Sandbox, sandboxed } from './sandbox.ts';

export interface LaunchOptions {
  readonly scope: AbortSignal;
  readonly cwd?: string;
  /** For errors; by default the program. */
  readonly name?: string;
  readonly env?: Labels;
  /** An exit code that also means success. */
  readonly tolerated?: number | undefined;
  /** Ends it as failed when its error output matches. */
  readonly giveUpOn?: RegExp | undefined;
  readonly sandbox?: Sandbox;
}

export interface Launched {
  readonly stdin: Writable;
  readonly stdout: Readable;
  /** Its file descriptor 3. */
  readonly channel: Socket;
  /** Settles when the program has ended. Rejects with the end of its error output. */
  readonly done: Promise<void>;
}

const errorBytesMax = 1_000;

/** Starts a program that ends with the scope, and with this process. */
export function launch(
  command: readonly string[],
  { scope, cwd, env, name = command[0], tolerated = 0, giveUpOn, sandbox }: LaunchOptions,
): Launched {
  scope.throwIfAborted();
  const [program, ...args] = boundCommand(
    sandbox ? sandboxed(command, sandbox) : command,
    process.pid,
  );
  const child = spawn(program, args, {
    cwd,
    env: { PATH: process.env['PATH'], ...env },
    stdio: ['pipe', 'pipe', 'pipe', 'pipe'],
  });
  const channel = child.stdio[3] as Socket;
  const kill = (): void => {
    child.kill('SIGKILL');
    child.stdout.destroy();
    stdout.end();
  };
  const stdout = child.stdout.pipe(new PassThrough());
  scope.addEventListener('abort', kill);
  let said = '';
  let hasGivenUp = false;
  child.stderr.on('data', (chunk: Buffer) => {
    if (hasGivenUp) return;
    said = (said + chunk.toString()).slice(-errorBytesMax - 1);
    hasGivenUp = giveUpOn?.test(said) ?? false;
    if (hasGivenUp) kill();
  });
  // the exit code explains a broken pipe
  for (const stream of [child.stdin, channel, stdout]) stream.on('error', () => undefined);
  const done = Promise.all([once(child, 'exit'), once(child.stderr, 'close')]).then(([[code]]) => {
    scope.removeEventListener('abort', kill);
    scope.throwIfAborted();
    if (!hasGivenUp && (code === 0 || code === tolerated)) return;
    // a part of a line could be the end of a URL's password
    const tail = said.length > errorBytesMax ? said.replace(/^\S*/, '…') : said;
    throw new Error(
      `${name} failed: ${tail.trim().replaceAll(/\s+/g, ' ') || `exit code ${String(code)}`}`,
    );
  });
  // callers may read the output first
  done.catch(() => undefined);
  return { stdin: child.stdin, stdout, channel, done };
}

export async function outputOf(
  command: readonly string[],
  options: LaunchOptions,
): Promise<string> {
  const { stdin, stdout, done } = launch(command, options);
  stdin.end();
  return (await Promise.all([text(stdout), done]))[0];
}

export const writeTo = (stream: Writable, data: Uint8Array): Promise<void> =>
  new Promise((resolve, reject) => {
    stream.write(data, (error) => (error ? reject(error) : resolve()));
  });

/** Runs work in a scope that ends with it, and so do its programs. Fails with `why` after `ms`; `extend` restarts that time. */
export async function withPrograms<T>(
  scope: AbortSignal,
  work: (scope: AbortSignal, extend: () => void) => Promise<T>,
  { ms, why }: { readonly ms?: number | undefined; readonly why?: string } = {},
): Promise<T> {
  const end = new AbortController();
  const expire = (): void => end.abort(new Error(why));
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

export const flushDisk = (dir: string, scope: AbortSignal): Promise<unknown> =>
  outputOf(['sync', '--file-system', dir], { scope });

/** Files that vanish meanwhile make du fail, and are not counted. */
export const diskUsage = async (cwd: string, scope: AbortSignal): Promise<number> =>
  Number.parseInt(await outputOf(['du', '-sxB1'], { cwd, scope, tolerated: 1 }), 10) || 0;
