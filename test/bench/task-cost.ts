// What natswarm spends on the rows of `everyday` that start tasks. Counts do not depend on the machine, so they show small gains that times hide.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { childrenOf } from '../support/engine.ts';
import { range } from '../support/tier.ts';
import { type Contender, rows, startContender } from './everyday-rows.ts';
import { selected } from './selection.ts';
import { median } from './statistics.ts';
import { type Cluster, cpuMs, programOf } from './swarm/cluster.ts';

type Figures = Record<string, number>;

const rounds = 5;
/** Each counter matches a line of strace. The first group, if any, divides it further. */
const counters: Readonly<Record<string, RegExp>> = {
  programs: /execve\("[^"]*?([^/"]+)".* = 0$/,
  fsyncs: /\bf(?:data)?sync\(/,
  'engine calls': /write.*?"((?:GET|POST|DELETE) \/[^ ?"]*)/,
};

/** Returns for each row the median CPU of each program, ms, and the counts of one more round, which runs under strace. */
export async function bench(progress: (line: string) => void): Promise<Figures> {
  const contender = await startContender('natswarm', progress);
  const figures: Figures = {};
  try {
    for (const name of selected('COST_ROWS', ['deploy', 'jobs', 'tasks'])) {
      for (const [what, value] of Object.entries(await costOf(name, contender))) {
        progress(`${name}, ${what}: ${value.toFixed(0)}`);
        figures[`${name}, ${what}`] = Math.round(value);
      }
      await contender.cluster.clear();
    }
    return figures;
  } finally {
    await contender.stop();
  }
}

async function costOf(name: string, contender: Contender): Promise<Figures> {
  const { measure, cleanUp } = rows[name]!;
  const { cluster } = contender;
  const samples: Figures[] = [];
  for (const round of range(0, rounds)) {
    const [index, before] = [await logIndex(cluster), cpuByProgram(cluster)];
    const ms = await measure(contender, round);
    const used = [...cpuByProgram(cluster)].map(([program, cpu]): [string, number] => [
      `CPU of ${program}, ms`,
      cpu - (before.get(program) ?? 0),
    ]);
    const records = (await logIndex(cluster)) - index - 1;
    samples.push({ ms, 'log records': records, ...Object.fromEntries(used) });
    await cleanUp?.(contender, round);
  }
  const calls = await traced(name, cluster, () => measure(contender, rounds));
  await cleanUp?.(contender, rounds);
  const medians = Object.keys(samples[0] ?? {}).map((key): [string, number] => [
    key,
    median(samples.map((sample) => sample[key] ?? 0)),
  ]);
  return { ...Object.fromEntries(medians.filter(([, value]) => value >= 1)), ...count(calls) };
}

/** Writes one record to the log, and returns its index. */
async function logIndex(cluster: Cluster): Promise<number> {
  const Name = `index-${performance.now()}`;
  await cluster.send('POST', '/configs/create', { Name, Data: 'MA==' });
  return (await cluster.get<{ Version: { Index: number } }>(`/configs/${Name}`)).Version.Index;
}

/** Sums up the CPU of all hosts' processes by name. A process's figure includes its children that have ended. */
function cpuByProgram({ hosts }: Cluster): ReadonlyMap<string, number> {
  const total = new Map<string, number>();
  for (const pid of hosts.all.flatMap((host) => host.processes()))
    total.set(programOf(pid), (total.get(programOf(pid)) ?? 0) + cpuMs(pid));
  return total;
}

/** Returns the system calls that the daemons and their launchers make during `work`. */
async function traced(
  row: string,
  { hosts }: Cluster,
  work: () => Promise<unknown>,
): Promise<string[]> {
  const output = join(process.env['BENCH_PROFILES'] ?? hosts.dir, `${row}.strace`);
  const pids = hosts.all
    .map((host) => host.pid('daemon'))
    .flatMap((pid) => [pid, ...childrenOf(pid).filter((child) => programOf(child) === 'sh')]);
  const calls = '--trace=execve,fsync,fdatasync,write,writev';
  const flags = ['--follow-forks', '--successful-only', '--string-limit=200', '-tt', calls];
  const attached = pids.map((pid) => `--attach=${pid}`);
  const strace = spawn('strace', [...flags, `--output=${output}`, ...attached]);
  const closed = once(strace, 'close');
  await once(strace.stderr.resume(), 'data');
  try {
    await work();
  } finally {
    strace.kill('SIGINT');
    await closed;
  }
  return readFileSync(output, 'utf8').split('\n');
}

function count(calls: readonly string[]): Figures {
  const counts: Figures = {};
  for (const [name, pattern] of Object.entries(counters))
    for (const line of calls) {
      const [call, kind] = pattern.exec(line) ?? [];
      if (call === undefined) continue;
      // An object's ID or name would make each call a kind of its own.
      const detail = kind?.replace(/(?<=\/\w+s\/).+(?=\/\w+$)/, 'ID');
      for (const key of detail === undefined ? [name] : [name, `${name}: ${detail}`])
        counts[key] = (counts[key] ?? 0) + 1;
    }
  return counts;
}
