// Faults of a test host's own disk, and what its operator sees of them.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { until } from './engine.ts';
import type { Host } from './hosts.ts';

/** Fails the fsync calls of the host's nats-server until it has logged that. The disk itself stays healthy. */
export async function failOneWrite(host: Host, write: () => Promise<unknown>): Promise<void> {
  const from = host.daemon.log().length;
  const flags = '-f -e trace=fsync,pwrite64 -e inject=fsync,pwrite64:error=EIO -p'.split(' ');
  const tracer = spawn('strace', [...flags, String(host.pid('server'))], { stdio: 'ignore' });
  const ended = once(tracer, 'exit');
  const hasFailed = (): boolean => host.daemon.log().includes('input/output error', from);
  try {
    const attempt = async (): Promise<boolean> => {
      if (!hasFailed()) await write().catch(() => undefined);
      return hasFailed();
    };
    await until(attempt, 60_000, 'a write error');
  } finally {
    tracer.kill();
    await ended;
  }
}

/** Resolves with the output of `natswarm doctor`, once it matches. */
export async function untilDoctorSays(host: Host, pattern: RegExp): Promise<string> {
  let output = '';
  const matches = async (): Promise<boolean> => {
    output = (await host.doctor()).stdout;
    return pattern.test(output);
  };
  await until(matches, 20_000, String(pattern)).catch((error: Error) => {
    throw new Error(`${error.message}\n${output}`);
  });
  return output;
}
