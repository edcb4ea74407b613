import { readFile } from 'node:fs/promises';
import { hostname } from 'node:os';

/*
 * `restic unlock` sends SIGHUP to the process that a lock of this host names, to see whether it exists. By now, that may be any process.
 * So it runs without other processes in sight, and only if natswarm has found no lock in use on this host.
 */

/** Reports whether the text of a lock names a restic process that is running on this host. */
export async function isHeldHere(lock: string): Promise<boolean> {
  const { hostname: host, pid } = JSON.parse(lock) as {
    readonly hostname?: string;
    readonly pid?: unknown;
  };
  if (host !== hostname() || !Number.isInteger(pid)) return false;
  const status = await readFile(`/proc/${Number(pid)}/stat`, 'utf8').catch(() => '');
  return /^\d+ \(restic[^)]*\) [^Z]/.test(status);
}
