import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import process from 'node:process';
import { builtEntry } from '../support/daemon.ts';
import { SLEEP, until } from '../support/engine.ts';
import type { Host } from '../support/hosts.ts';

const replicas = 4;
const lines = 200_000;
const rounds = 5;

/**
 * Reads the lines of a service's replicas with `natswarm logs` and with `docker service logs`, in turn; the times are medians.
 * `commandRssMb` is the former's peak memory, and `commandRssMbAt5x` the same for five times as many lines.
 */
export async function compareCommands(
  manager: Host,
  progress: (line: string) => void,
): Promise<Record<string, number>> {
  const host = `--host=unix://${manager.daemon.socket}`;
  const natswarm = (name: string): string[] => [process.execPath, builtEntry, 'logs', host, name];
  await write(manager, 'lines', lines);
  const own: Reading[] = [];
  const dockers: Reading[] = [];
  for (let round = 0; round < rounds; round++) {
    own.push(await read(natswarm('lines'), lines));
    dockers.push(await read(['docker', host, 'service', 'logs', 'lines'], lines));
    progress(
      `natswarm ${own.at(-1)?.ms.toFixed(0)} ms, docker ${dockers.at(-1)?.ms.toFixed(0)} ms`,
    );
  }
  await write(manager, 'more', 5 * lines);
  const [commandMs, dockerMs] = [median(own, 'ms'), median(dockers, 'ms')];
  return {
    commandMs,
    dockerMs,
    commandRatio: commandMs / dockerMs,
    commandRssMb: median(own, 'rssMb'),
    commandRssMbAt5x: (await read(natswarm('more'), 5 * lines)).rssMb,
  };
}

interface Reading {
  readonly ms: number;
  readonly rssMb: number;
}

const median = (readings: readonly Reading[], key: keyof Reading): number =>
  readings.map((one) => one[key]).toSorted((a, b) => a - b)[readings.length >> 1] ?? 0;

/** Creates a service whose replicas write so many lines of about 100 bytes together, and waits for the last ones. */
async function write(manager: Host, name: string, count: number): Promise<void> {
  const script = `seq ${count / replicas - 1} | sed 's/$/ ${'x'.repeat(90)}/'; echo end; sleep 10000`;
  const create = `service create --detach --no-resolve-image --replicas=${replicas} --name=${name}`;
  await manager.mustDocker(...create.split(' '), SLEEP, 'sh', '-c', script);
  const isWritten = async (): Promise<boolean> =>
    (await manager.docker('service', 'logs', '--raw', '--tail=1', name)).stdout ===
    'end\n'.repeat(replicas);
  await until(isWritten, 120_000, 'the lines');
}

async function read([program = '', ...args]: readonly string[], count: number): Promise<Reading> {
  const began = performance.now();
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'inherit'] });
  let rssMb = 0;
  const sampler = setInterval(() => {
    const status = readFileSync(`/proc/${child.pid}/status`, 'utf8');
    rssMb = Math.max(rssMb, Number(/^VmHWM:\s+(\d+)/m.exec(status)?.[1] ?? 0) / 1_024);
  }, 50);
  child.once('exit', () => clearInterval(sampler));
  const closed = once(child, 'close');
  let received = 0;
  for await (const chunk of child.stdout as AsyncIterable<Buffer>)
    for (let at = chunk.indexOf(10); at >= 0; at = chunk.indexOf(10, at + 1)) received += 1;
  await closed;
  if (received !== count) throw new Error(`${program} printed ${received} of ${count} lines`);
  return { ms: performance.now() - began, rssMb };
}
