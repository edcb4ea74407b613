import { chmod, chown, mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { EngineError } from '../actors/agent/ports/executor.ts';
import type { FileStore } from '../actors/agent/ports/hooks.ts';
import { isInMemory } from './node/key-lock.ts';

/** Parses the UID or GID of a secret or config. As in Docker, it must be a number; an empty one is 0. */
function numberOf(what: string, value: string): number {
  if (/^\d{1,10}$/.test(value)) return Number(value);
  if (value === '') return 0;
  throw new EngineError(`${what} "${value}" of a secret or config is not a number`, false);
}

/** Returns the directory for a task's files. Throws unless the run directory is in memory. */
export function taskDirIn(runDir: string, taskId: string): string {
  if (!isInMemory(runDir))
    throw new EngineError(
      `the run directory ${runDir} is on a disk, and secrets must stay in memory: start the daemon with --run-dir on a tmpfs`,
      false,
    );
  return join(runDir, 'files', taskId);
}

/**
 * Stores the tasks' secrets and configs in the daemon's run directory. It is in memory, so they vanish when the machine loses power.
 */
export function taskFileStore(runDir: string): FileStore {
  return {
    write: async (taskId, name, data, { UID, GID, Mode }, root) => {
      const dir = taskDirIn(runDir, taskId);
      const [uid, gid] = [numberOf('UID', UID), numberOf('GID', GID)];
      await mkdir(dir, { recursive: true, mode: 0o700 });
      const file = join(dir, name);
      await rm(file, { force: true });
      await writeFile(file, data, { mode: 0o600, flag: 'wx' });
      await chown(file, root.uid + uid, root.gid + gid);
      await chmod(file, Mode & 0o777);
      return file;
    },
    remove: (taskId) => rm(join(runDir, 'files', taskId), { recursive: true, force: true }),
  };
}
