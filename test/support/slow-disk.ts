// Slow disks for test hosts: strace delays each flush of chosen processes.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { until } from './engine.ts';

const flushes = 'fsync,fdatasync';

/** Delays every flush of these processes, until they end or the returned function is called. Needs strace. */
export async function delayFlushes(
  pids: readonly number[],
  delayMs: number,
): Promise<() => Promise<void>> {
  const strace = spawn(
    'setpriv',
    [
      '--pdeathsig=KILL',
      'strace',
      '--follow-forks',
      '--output=/dev/null',
      `--trace=${flushes}`,
      `--inject=${flushes}:delay_enter=${delayMs}ms`,
      ...pids.map((pid) => `--attach=${pid}`),
    ],
    { stdio: ['ignore', 'ignore', 'pipe'] },
  );
  const exit = once(strace, 'exit');
  let output = '';
  strace.stderr.on('data', (chunk: Buffer) => {
    output += String(chunk);
  });
  const isAttached = (): boolean => pids.every((pid) => output.includes(`Process ${pid} attached`));
  await until(() => isAttached() || strace.exitCode !== null, 10_000, 'strace to attach');
  if (!isAttached()) throw new Error(`strace failed: ${output}`);
  return async () => {
    strace.kill('SIGKILL');
    await exit;
  };
}
