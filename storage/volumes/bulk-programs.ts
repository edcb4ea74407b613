/*
 * The daemon has a raised CPU priority and is protected from the OOM killer. The programs that read or copy volumes must inherit neither,
 * or the kernel would kill an application to free memory for its backup.
 */
import { readFileSync } from 'node:fs';
import { getPriority } from 'node:os';

/**
 * Raises the OOM score and runs the command with `nice`. Errors of the first step are ignored, since a sandboxed kernel may lack the file.
 */
const script = 'echo 1000 2>/dev/null >/proc/self/oom_score_adj; exec nice -n "$@"';

/**
 * Returns the command line for a program that the OOM killer selects first. Both values are set before the program starts, so all its
 * threads and children have them. Its priority is normal and not low, because frozen or stopped services may be waiting for it.
 */
export function bulkCommand(command: readonly string[]): readonly string[] {
  const increment = Math.max(0, -getPriority());
  return ['sh', '-c', script, 'sh', String(increment), ...command];
}

/**
 * Counts the processes of this process's cgroup that the OOM killer has killed; 0 if that is unknown. An exit status does not reveal such a
 * kill, because `unshare` and `find` report a killed child with exit code 1.
 */
export function oomKills(): number {
  try {
    const groups = readFileSync('/proc/self/cgroup', 'utf8');
    const v1 = /^\d+:memory:(.*)/m.exec(groups)?.[1];
    const v2 = /^0::(.*)/m.exec(groups)?.[1];
    const file = v1 === undefined ? `${v2}/memory.events` : `/memory${v1}/memory.oom_control`;
    const counters = readFileSync(`/sys/fs/cgroup${file}`, 'utf8');
    return Number(/^oom_kill (\d+)/m.exec(counters)?.[1] ?? 0);
  } catch {
    return 0;
  }
}
