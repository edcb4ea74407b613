// The end of deploy/test's output: `summary.mjs RESULTS SECONDS`. JavaScript, because it also reports a failed install or build.
//
// RESULTS holds `stages` (lines of exit code and name), jest's NAME.json for each stage of tests, and `unmet` (why files were skipped).

import { existsSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { stripVTControlCharacters } from 'node:util';

const [dir, seconds] = process.argv.slice(2);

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

let [passed, skipped] = [0, 0];
const [failures, skips, times] = [[], [], []];
for (const [, code, stage] of read('stages').matchAll(/^(\d+) (.+)$/gm)) {
  const before = failures.length;
  const { testResults } = JSON.parse(read(`${stage}.json`) || '{}');
  for (const { name, status, message, assertionResults: tests, startTime, endTime } of testResults ?? []) {
    const file = relative('.', name);
    const [good, bad] = ['passed', 'failed'].map((wanted) => tests.filter((test) => test.status === wanted));
    const notRun = tests.length - good.length - bad.length;
    passed += good.length;
    skipped += notRun;
    if (notRun > 0) skips.push(`${String(notRun).padStart(5)} in ${file}`);
    failures.push(...bad.map((test) => failure(`${file}: ${test.title}`, test.failureMessages.join('\n'))));
    if (status === 'failed' && bad.length === 0) failures.push(failure(file, message));
    times.push({ file, s: Math.round((endTime - startTime) / 1000) });
  }
  if (code !== '0' && failures.length === before) failures.push(`${stage}: exit code ${code}`);
  else if (testResults === undefined) passed += 1;
}

const slowest = times.sort((a, b) => b.s - a.s).slice(0, 10);
section('slowest files', slowest.map(({ file, s }) => `${String(s).padStart(5)} s  ${file}`));
section('skipped', [...skips, ...linesOf(read('unmet')).sort()]);
section(failures.length > 20 ? 'failed (the first 20)' : 'failed', failures.slice(0, 20));
section(`finished in ${seconds} s`, [`${passed} passed, ${failures.length} failed, ${skipped} skipped`]);
process.exitCode = failures.length === 0 ? 0 : 1;
