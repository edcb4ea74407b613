// Commands of the docker CLI whose streams a test interrupts halfway.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { type CommandResult, until } from './engine.ts';

export interface Streaming {
  /** Sends the rest of the input, reads the rest of the output and waits for the exit. */
  finish(input?: string): Promise<CommandResult>;
}

/** Returns the output of `seq COUNT`. */
export const rows = (count: number): string =>
  Array.from({ length: count }, (_, i) => `${i + 1}\n`).join('');

/** Starts a command and waits for its first output. Until `finish`, its input stays open and its output is not read. */
export async function startStreaming(socket: string, ...args: string[]): Promise<Streaming> {
  const child = spawn('docker', ['--host', `unix://${socket}`, ...args]);
  const closed = once(child, 'close') as Promise<[number | null]>;
  let stdout = '';
  let stderr = '';
  child.stdin.on('error', () => undefined);
  child.stderr.on('data', (data: Buffer) => (stderr += data.toString()));
  child.stdout.on('data', (data: Buffer) => (stdout += data.toString()));
  child.stdout.once('data', () => child.stdout.pause());
  await until(() => stdout !== '' || child.exitCode !== null, 10_000, `docker ${args.join(' ')}`);
  if (stdout === '') throw new Error(`docker ${args.join(' ')} printed nothing: ${stderr}`);
  return {
    async finish(input = '') {
      child.stdin.end(input);
      child.stdout.resume();
      const [code] = await closed;
      return { code: code ?? 137, stdout, stderr };
    },
  };
}
