import { statfsSync } from 'node:fs';
import type { KeyLock } from '../../actors/node/manager/log-membership.ts';
import { parseUnlockKey } from '../../pki/mod.ts';
import type { NodeFiles } from './node-files.ts';

/** Types of file systems in memory: tmpfs and ramfs (linux/magic.h). */
const memoryTypes: readonly number[] = [0x0102_1994, 0x8584_58f6];

export const isInMemory = (dir: string): boolean => memoryTypes.includes(statfsSync(dir).type);

/** Returns why a run directory is unsuitable for autolock, if it is. It must be in memory, as it holds nats-server's plaintext keys. */
export const runDirProblem = (runDir: string): string | undefined =>
  isInMemory(runDir)
    ? undefined
    : `autolock keeps keys off the disk, but the run directory ${runDir} is on one; start the daemon with --run-dir on a tmpfs`;

/** Applies the cluster's autolock setting to the node's keys on disk, and returns whether anything changed. */
export function applyLock(files: NodeFiles, { unlockKey, version }: KeyLock): boolean {
  const parsed = unlockKey === undefined ? undefined : parseUnlockKey(unlockKey);
  if (parsed?.ok === false) throw new Error('the unlock key of the cluster is malformed');
  return files.lock(parsed?.key, version);
}
