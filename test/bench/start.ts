import { spawnSync } from 'node:child_process';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { builtEntry, cpuSeconds, residentBytes, startDaemon } from '../support/daemon.ts';
import { startEngine } from '../support/engine.ts';
import { childrenCpuS } from './against.ts';
import { median } from './statistics.ts';

const rounds = 11;
/** What a daemon does after its first answer belongs to its start. */
const restMs = 1_000;

/**
 * A daemon without a swarm: `startMs` until its API answers, `startCpuMs` and `startRssMb` a second later. The time and CPU of
 * `natswarm --help` and `natswarm version`. Medians of eleven.
 */
export async function bench(progress: (line: string) => void): Promise<Record<string, number>> {
  const engine = await startEngine({ name: 'start' });
  const runs: Record<string, number>[] = [];
  try {
    for (let round = 1; round <= rounds; round++) {
      const run = {
        ...(await startOnce(engine)),
        ...timeCommand('help', '--help'),
        ...timeCommand('version', 'version'),
      };
      runs.push(run);
      progress(`round ${round}/${rounds}: ${JSON.stringify(run)}`);
    }
  } finally {
    await engine.stop();
  }
  const names = Object.keys(runs[0] ?? {});
  return Object.fromEntries(
    names.map((name) => [name, median(runs.map((run) => run[name] ?? Number.NaN))]),
  );
}

async function startOnce(
  engine: Parameters<typeof startDaemon>[0],
): Promise<Record<string, number>> {
  const began = performance.now();
  const daemon = await startDaemon(engine, { netns: '' });
  try {
    const startMs = Math.round(performance.now() - began);
    await sleep(restMs);
    const startCpuMs = Math.round(cpuSeconds([daemon.pid]) * 1_000);
    return { startMs, startCpuMs, startRssMb: residentBytes([daemon.pid]) / 2 ** 20 };
  } finally {
    await daemon.stop();
  }
}

function timeCommand(name: string, ...args: string[]): Record<string, number> {
  const [began, before] = [performance.now(), childrenCpuS()];
  spawnSync(process.execPath, [builtEntry, ...args]);
  return {
    [`${name}Ms`]: Math.round(performance.now() - began),
    [`${name}CpuMs`]: Math.round((childrenCpuS() - before) * 1_000),
  };
}
