// Builds the differential search and the versions that it compares in a temporary folder, and runs it.

import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { build } from 'esbuild';

const adapter = 'test/sim/differential/adapter.ts';
const options = { bundle: true, packages: 'external', platform: 'node', format: 'esm', logLevel: 'error' };

/** @type {(root: string) => string} */
function dependenciesOf(root) {
  const { packages } = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8'));
  return JSON.stringify({ ...packages, '': undefined });
}

/** Adds `Host.leave` to the adapter of a release that lacks it. @type {(path: string) => void} */
function addLeave(path) {
  const source = readFileSync(path, 'utf8');
  if (source.includes('leave')) return;
  const header = `import { leave } from ${JSON.stringify(resolve('test/sim/differential/leave.ts'))};\n`;
  writeFileSync(path, header + source.replace('repair() {', 'leave: (nodeId) => leave(host, nodeId), $&'));
}

/** Writes a commit's files and dependencies into a new folder. @type {(ref: string, root: string) => void} */
function checkOut(ref, root) {
  const { status, stdout } = spawnSync('git', ['rev-parse', '--verify', '--end-of-options', `${ref}^{commit}`], { encoding: 'utf8' });
  if (status !== 0) throw new Error(`"${ref}" is not a commit of this repository. In a shallow clone, run "git fetch --unshallow" first.`);
  mkdirSync(root);
  execFileSync('git', ['archive', `--output=${root}.tar`, stdout.trim()]);
  execFileSync('tar', ['-xf', `${root}.tar`, '-C', root]);
  if (!existsSync(join(root, adapter))) throw new Error(`"${ref}" is too old. The search needs 0.6.0 or later.`);
  addLeave(join(root, adapter));
  // Otherwise, Node.js finds this version's packages in the parent folder.
  if (dependenciesOf(root) !== dependenciesOf('.'))
    execFileSync('npm', ['ci', '--ignore-scripts', '--no-audit', '--no-fund'], { cwd: root, stdio: ['ignore', 2, 2] });
}

/**
 * Builds the adapter of a commit that is checked out in `root`, or without one that of the working tree.
 * @type {(ref: string | undefined, root: string) => Promise<import('./jobs.ts').Version>}
 */
async function buildVersion(ref, root) {
  const outfile = join(root, 'adapter.mjs');
  await build({ ...options, entryPoints: [ref === undefined ? adapter : join(root, adapter)], outfile });
  return { ref, adapter: outfile };
}

/** @type {(flags: import('./search.ts').Flags & { against: string[], candidate?: string }) => Promise<void>} */
export async function searchAgainst({ against, candidate, ...flags }) {
  const folder = mkdtempSync(join(tmpdir(), 'natswarm-search-'));
  process.once('exit', () => rmSync(folder, { recursive: true }));
  // Otherwise, Ctrl+C would skip that handler.
  process.once('SIGINT', () => process.exit(130));
  symlinkSync(resolve('node_modules'), join(folder, 'node_modules'));
  const entryPoints = ['search', 'worker'].map((name) => `test/sim/differential/${name}.ts`);
  await build({ ...options, entryPoints, outdir: folder, outExtension: { '.js': '.mjs' } });
  const versions = [candidate, ...against].map((ref, index) => ({ ref, root: join(folder, `version-${index}`) }));
  // A checkout may fail, and the folder cannot be removed while a build writes to it.
  for (const { ref, root } of versions) if (ref !== undefined) checkOut(ref, root);
  const [ours, ...baselines] = await Promise.all(versions.map(({ ref, root }) => buildVersion(ref, root)));
  const { search } = await import(join(folder, 'search.mjs'));
  await search({ candidate: ours, baselines, worker: join(folder, 'worker.mjs') }, flags);
}
