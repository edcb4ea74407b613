import { readFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { replaceFile } from '../durable-file.ts';
import { ServerError } from './errors.ts';

/* Records the daemon's nats-server child process in a file, so that the next daemon can kill it if it was left running. */

/** Identifies a process: its ID alone could be reused. `start` is in ticks since boot. */
interface ProcessId {
  readonly pid: number;
  readonly start: string;
}
/** The record file: the server, and the daemon that started it. */
interface ServerRecord {
  readonly server: ProcessId;
  readonly daemon: ProcessId;
}

/** Saves the started process, for `clearStale` of a later daemon. */
export async function recordChild(recordFile: string, pid: number): Promise<void> {
  const server = await processId(pid);
  const daemon = await processId(process.pid);
  if (server === undefined || daemon === undefined) return;
  await replaceFile(recordFile, JSON.stringify({ server, daemon }));
}

/**
 * Kills a server that a daemon before this one left behind: the process that the record names, with the recorded
 * start time, and with our configuration file in its command line. Any other process is left alone. Throws `ServerError`
 * `in-use` when the daemon that started it is alive and not this one.
 */
export async function clearStale(recordFile: string, configFile: string): Promise<void> {
  const record = await readRecord(recordFile);
  if (record === undefined || !(await isOurs(record.server, configFile))) return;
  if (record.daemon.pid !== process.pid && (await isAlive(record.daemon)))
    throw new ServerError(
      'in-use',
      `another natswarm daemon (process ${record.daemon.pid}) is using the same run directory`,
    );
  kill(record.server.pid);
  for (const deadline = Date.now() + 5_000; await isOurs(record.server, configFile);) {
    if (Date.now() > deadline)
      throw new ServerError(
        'in-use',
        `nats-server ${record.server.pid} from a previous run did not exit`,
      );
    await sleep(10);
  }
}

async function readRecord(recordFile: string): Promise<ServerRecord | undefined> {
  try {
    const { server, daemon } = JSON.parse(await readFile(recordFile, 'utf8')) as ServerRecord;
    return [server.pid, daemon.pid].every(Number.isSafeInteger) ? { server, daemon } : undefined;
  } catch {
    // missing, or incomplete after a crash
    return undefined;
  }
}

async function isOurs(id: ProcessId, configFile: string): Promise<boolean> {
  if (!(await isAlive(id))) return false;
  // it may have ended meanwhile
  const commandLine = await readFile(`/proc/${id.pid}/cmdline`, 'utf8').catch(() => '');
  return commandLine.split('\0').includes(configFile);
}

async function isAlive(id: ProcessId): Promise<boolean> {
  return (await processId(id.pid))?.start === id.start;
}

/** Returns a process's identity, or undefined if it does not exist or is a zombie. */
async function processId(pid: number): Promise<ProcessId | undefined> {
  const stat = await readFile(`/proc/${pid}/stat`, 'utf8').catch(() => '');
  // The program's name may hold blanks and brackets; state and start time are the 1st and 20th field behind it.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  const start = fields[19];
  return start === undefined || fields[0] === 'Z' ? undefined : { pid, start };
}

function kill(pid: number): void {
  try {
    process.kill(pid, 'SIGKILL');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}
