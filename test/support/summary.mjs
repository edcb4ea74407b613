// The end of deploy/test's output: `summary.mjs RESULTS SECONDS [--record-times]`. JavaScript, because it also reports a failed install or build.
//
// RESULTS holds `stages` (lines of exit code and name), `unmet` (why files were skipped), and the files of jest-reporter.mjs.

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { recordTimes } from './test-times.mjs';

const [dir, seconds, flag] = process.argv.slice(2);

/** @type {(name: string) => string} */
const read = (name) => (existsSync(join(dir, name)) ? readFileSync(join(dir, name), 'utf8') : '');

/** @type {(text: string) => string[]} */
const linesOf = (text) => stripVTControlCharacters(text).split('\n').filter((line) => line.trim());

/** @type {(title: string, message: string) => string} */
const failure = (title, message) => [title, ...linesOf(message).slice(0, 10).map((line) => line.slice(0, 200))].join('\n  ');

/** @type {(title: string, lines: string[]) => void} */
function section(title, lines) {
  if (lines.length > 0) process.stdout.write(`\n== ${title}\n${lines.join('\n')}\n`);
}

const files = readdirSync(dir, { recursive: true })
  .filter((name) => /\.(?:passed|json)$/.test(name))
  .map((name) => JSON.parse(read(name)));
// the time of a file that failed or skipped tests says little about its next run
if (flag === '--record-times') recordTimes(files.filter((one) => one.failures.length + one.skipped === 0));
const total = (field) => files.reduce((sum, one) => sum + one[field], 0);

let passed = total('passed');
const skipped = total('skipped');
const failures = files.flatMap((one) => one.failures.map(([title, message]) => failure(title, message)));
for (const [, code, stage] of read('stages').matchAll(/^(\d+) (.+)$/gm)) {
  const own = files.filter((one) => one.stage === stage);
  // a stage can fail without a failed test: it hangs after its tests, or is killed
  if (code !== '0' && own.every((one) => one.failures.length === 0)) failures.push(`${stage}: exit code ${code}`);
  else if (own.length === 0) passed += 1;
}

/** @type {(count: number, text: string) => string} */
const row = (count, text) => `${String(count).padStart(5)} ${text}`;
const slowest = files.toSorted((a, b) => b.seconds - a.seconds).slice(0, 5);
const skips = files.filter((one) => one.skipped > 0).map((one) => row(one.skipped, `in ${one.file}`));
section('slowest files', slowest.map((one) => row(one.seconds, `s  ${one.file}`)));
section('skipped', [...skips, ...linesOf(read('unmet')).sort()]);
section(failures.length > 20 ? 'failed (the first 20)' : 'failed', failures.slice(0, 20));
section(`finished in ${seconds} s`, [`${passed} passed, ${failures.length} failed, ${skipped} skipped`]);
process.exitCode = failures.length === 0 ? 0 : 1;
