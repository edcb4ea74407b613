/** With `BENCH_PROFILES=DIR`, benchmarks write CPU profiles of their steps, which Chromium's developer tools open. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { until } from '../support/engine.ts';

const dir = process.env['BENCH_PROFILES'];

/** Flags for each Node.js that `profiled` is used with. */
export const profilerArgs: readonly string[] =
  dir === undefined
    ? []
    : ['--import', new URL(`profiler.js?dir=${encodeURIComponent(dir)}`, import.meta.url).href];

/** Runs `act`, and writes `STEP-NAME.cpuprofile` for each of the named processes. */
export async function profiled<T>(
  step: string,
  pids: Readonly<Record<string, number>>,
  act: () => Promise<T>,
): Promise<T> {
  if (dir === undefined) return act();
  mkdirSync(dir, { recursive: true });
  const toggle = async (pid: number, suffix: string): Promise<string> => {
    // the profiler names its file by the PID in the test host's PID namespace
    const [, own] = /^NSpid:.*\s(\d+)$/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8')) ?? [];
    const file = join(dir, `${own}${suffix}`);
    process.kill(pid, 'SIGUSR2');
    await until(() => existsSync(file), 120_000, 'the profiler');
    return file;
  };
  for (const pid of Object.values(pids)) await toggle(pid, '.begun');
  const result = await act();
  for (const [name, pid] of Object.entries(pids))
    renameSync(await toggle(pid, ''), join(dir, `${step}-${name}.cpuprofile`));
  return result;
}

let recordings = 0;

/** Runs `act`, and writes `STEP-N.perf`: samples of all programs on the machine, for `perf report --sort comm`. */
export async function profiledMachine<T>(step: string, act: () => Promise<T>): Promise<T> {
  if (dir === undefined) return act();
  mkdirSync(dir, { recursive: true });
  const output = join(dir, `${step}-${++recordings}.perf`);
  const flags = ['--quiet', '--all-cpus', '--freq=499', '--no-buildid', `--output=${output}`];
  // perf records as long as its command runs
  const perf = spawn('perf', ['record', ...flags, 'sh', '-c', 'echo; exec cat'], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const closed = once(perf, 'close');
  await Promise.race([once(perf.stdout, 'data'), closed]);
  if (perf.exitCode !== null) throw new Error('perf cannot record: see its message above');
  try {
    return await act();
  } finally {
    perf.stdin.end();
    await closed;
  }
}
