import { closeSync, constants, mkdirSync, openSync, statSync, unlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { getSystemErrorMap } from 'node:util';
import { runProcess } from '../lib/process.ts';

/** How long to wait for the lock. A daemon that was just killed may leave a child that still has its files open. */
const lockWaitSeconds = 1;
/** The timeout of flock(1), which an unresponsive network file system would block forever. On a busy machine it starts slowly. */
const lockLimitMs = 30_000;

/**
 * Creates and locks a directory, because two daemons on one state would corrupt it. Resolves with a function that unlocks it.
 * Rejects with an Error that names the setting.
 */
export async function claimDirectory(setting: string, dir: string): Promise<() => void> {
  try {
    makeDirectory(dir);
    requireWritable(dir);
  } catch (error) {
    throw new Error(
      `cannot use --${setting} ${dir}: ${whyUnusable(error as NodeJS.ErrnoException)}`,
      {
        cause: error,
      },
    );
  }
  return lock(dir, `--${setting} ${dir} is in use by another natswarm daemon`);
}

function whyUnusable({ code, errno = 0, path, message }: NodeJS.ErrnoException): string {
  // parents are created first, so ENOENT comes from a pseudo file system such as /proc
  if (code === 'ENOENT') return 'files cannot be created there';
  if (code === 'EEXIST') return `${path} is not a directory`;
  return getSystemErrorMap().get(errno)?.[1] ?? message;
}

/** Creates a directory and its parents. Node's recursive mkdir never returns on file systems such as /proc. */
function makeDirectory(dir: string): void {
  if (isDirectory(dir)) return;
  if (dirname(dir) !== dir) makeDirectory(dirname(dir));
  try {
    mkdirSync(dir, { mode: 0o700 });
  } catch (error) {
    if (!isDirectory(dir)) throw error; // else another process was faster
  }
}

const isDirectory = (path: string): boolean =>
  statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;

/** Throws unless a file can be created, the only valid test for root. A full disk is tolerated, because space may be freed later. */
function requireWritable(dir: string): void {
  const probe = join(dir, `.probe-${process.pid}`);
  try {
    closeSync(openSync(probe, 'w', 0o600));
    unlinkSync(probe);
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException;
    if (!['ENOSPC', 'EDQUOT'].includes(code)) throw error;
  }
}

/** Locks a directory until it is unlocked or the process exits. Node has no call for it, so flock(1) locks an inherited descriptor. */
async function lock(dir: string, refusal: string): Promise<() => void> {
  const fd = openSync(dir, constants.O_RDONLY | constants.O_DIRECTORY);
  const { code, stderr, isTimedOut } = await runProcess(
    ['flock', '--timeout', String(lockWaitSeconds), '3'],
    { stdio: ['ignore', 'ignore', 'ignore', fd], timeoutMs: lockLimitMs },
  ).catch(({ message }: Error) => ({ code: null, stderr: message, isTimedOut: false }));
  if (code === 0) return () => closeSync(fd);
  closeSync(fd);
  throw new Error(stderr || isTimedOut ? `cannot run flock: ${stderr || 'timed out'}` : refusal);
}
