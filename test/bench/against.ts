/**
 * `npm run bench -- against REF [--times N] [NAME…]`: runs benchmarks of an earlier version and of this tree by turns,
 * so that both meet the same machine, and prints the ratios of their medians.
 */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import process from 'node:process';
import { text } from 'node:stream/consumers';
import { parseArgs } from 'node:util';
import { median } from './statistics.ts';

const usualNames = ['commands', 'failover', 'scale', 'converge'];
/** These need a daemon and nothing of its sources: today's program measures both versions in the same way. */
const measuredFromOutside: ReadonlySet<string> = new Set([
  'commands',
  'failover',
  'lists',
  'probes',
  'scale',
  'start',
]);
/** Linux counts the processor time of processes in hundredths of a second. */
const ticksPerS = 100;

type Figures = Readonly<Record<string, number>>;
export interface Row {
  readonly figure: string;
  readonly before: number;
  readonly now: number;
  readonly ratio: number;
}

/** One row for each figure that both versions give. */
export function compare(earlier: readonly Figures[], now: readonly Figures[]): readonly Row[] {
  const shared = Object.keys(earlier[0] ?? {}).filter((name) => now[0] && name in now[0]);
  return shared.map((figure) => {
    const [a, b] = [earlier, now].map((runs) =>
      median(runs.map((run) => run[figure] ?? Number.NaN)),
    );
    return { figure, before: a as number, now: b as number, ratio: (b as number) / (a as number) };
  });
}

const shown = (value: number): string =>
  value.toFixed(Math.abs(value) < 10 ? 3 : Math.abs(value) < 100 ? 1 : 0);

const tableOf = (name: string, ref: string, rows: readonly Row[]): string =>
  [
    `| ${name} | ${ref} | now | ratio |`,
    '|---|---|---|---|',
    ...rows.map(
      (r) => `| ${r.figure} | ${shown(r.before)} | ${shown(r.now)} | ${r.ratio.toFixed(2)} |`,
    ),
  ].join('\n');

/** Processor time of this process' children that have ended, and of theirs, s. */
export function childrenCpuS(): number {
  // the name in brackets may hold spaces; behind it come fields 3 and up
  const fields = readFileSync('/proc/self/stat', 'utf8')
    .replace(/^.*\) /s, '')
    .split(' ');
  return (Number(fields[13]) + Number(fields[14])) / ticksPerS;
}

async function runOnce(tree: string, name: string, signal: AbortSignal): Promise<Figures> {
  const before = childrenCpuS();
  const isOutside = measuredFromOutside.has(name);
  const child = spawn(process.execPath, ['dist-test/test/bench/run.js', name], {
    cwd: isOutside ? '.' : tree,
    env: isOutside
      ? { ...process.env, NATSWARM_TEST_ENTRY: resolve(tree, 'dist/cmd/cli.js') }
      : process.env,
    stdio: ['ignore', 'pipe', 'inherit'],
    signal,
  });
  const [out, [code]] = await Promise.all([text(child.stdout), once(child, 'close')]);
  if (code !== 0) throw new Error(`${name} in ${tree} ended with ${String(code)}`);
  const { bench: _, ...figures } = JSON.parse(out.trim().split('\n').at(-1) ?? '') as Figures;
  return { ...figures, cpuS: childrenCpuS() - before };
}

/** Builds the earlier version in a folder of its own, with this tree's packages if they are the same. */
function build(tree: string, ref: string, run: (...argv: string[]) => void): void {
  run('git', 'worktree', 'add', '--detach', tree, ref);
  const lock = (at: string): string => readFileSync(join(at, 'package-lock.json'), 'utf8');
  const own = 'node_modules';
  if (lock('.') === lock(tree) && existsSync(own))
    cpSync(own, join(tree, own), { recursive: true, verbatimSymlinks: true });
  else run('npm', 'ci', '--prefix', tree, '--ignore-scripts', '--prefer-offline', '--no-audit');
  run('npm', 'run', '--silent', '--prefix', tree, 'build');
  run(join(tree, own, '.bin/tsc'), '-p', join(tree, 'tsconfig.bench.json'));
}

export async function against(args: readonly string[]): Promise<number> {
  const { values, positionals } = parseArgs({
    args: [...args],
    options: { times: { type: 'string', default: '3' } },
    allowPositionals: true,
  });
  const [ref, ...names] = positionals;
  const times = Number(values.times);
  if (ref === undefined || !Number.isInteger(times) || times < 1) {
    process.stderr.write('usage: npm run bench -- against REF [--times N] [NAME…]\n');
    return 2;
  }
  const folder = mkdtempSync(join(tmpdir(), 'natswarm-against-'));
  const tree = join(folder, 'tree');
  const run = (program = '', ...rest: string[]): void => {
    execFileSync(program, rest, { stdio: ['ignore', 2, 2] });
  };
  // whoever stops it leaves neither a benchmark nor a tree behind
  const stop = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => stop.abort());
  try {
    build(tree, ref, run);
    for (const name of names.length > 0 ? names : usualNames) {
      const earlier: Figures[] = [];
      const now: Figures[] = [];
      for (let n = 0; n < times; n++) {
        earlier.push(await runOnce(tree, name, stop.signal));
        now.push(await runOnce('.', name, stop.signal));
      }
      process.stdout.write(`${tableOf(name, ref, compare(earlier, now))}\n\n`);
    }
    return 0;
  } finally {
    rmSync(folder, { recursive: true, force: true });
    run('git', 'worktree', 'prune');
  }
}
