// Lists test files for deploy/test: `test-files.mjs shard I N`, or `test-files.mjs manual` for those that read the manual.

import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { kindOf, secondsOf } from './test-times.mjs';

const sources = readdirSync('test', { recursive: true }).filter((name) => /\.(?:ts|mjs)$/.test(name)).map((name) => join('test', name)).sort();
const tests = sources.filter((file) => /^test\/(?:unit|sim|integration|cluster)\/.*\.test\.ts$/.test(file));

/**
 * The files of the rows of test/suites.txt with this tier and these needs, which are regular expressions.
 * @type {(tier: string, needs: string) => string[]}
 */
function filesOfRows(tier, needs) {
  const rows = readFileSync('test/suites.txt', 'utf8').matchAll(new RegExp(`^\\w+ +${tier} +${needs} +(\\w+) +(.+)$`, 'gm'));
  return [...rows].flatMap(([, folder, names]) => names.split(' ').map((name) => `test/${folder}/${name}.test.ts`));
}

/**
 * Each kind is divided evenly, because their seconds cost different amounts of CPU time, and because the stages run one after the other.
 * The result depends only on checked-in files, so that all machines agree.
 * @type {(index: number, count: number) => string[]}
 */
function shard(index, count) {
  const extended = filesOfRows('extended', '\\S+');
  const stages = ['calm', 'alone'].map((need) => ({ need, files: filesOfRows('\\w+', `\\S*${need}\\S*`) }));
  const shards = Array.from({ length: count }, () => ({ files: [], total: 0, unit: 0, sim: 0, integration: 0, cluster: 0, calm: 0, alone: 0 }));
  for (const file of tests.filter((one) => !extended.includes(one)).toSorted((a, b) => secondsOf(b) - secondsOf(a))) {
    const kind = stages.find(({ files }) => files.includes(file))?.need ?? kindOf(file);
    const [lightest] = shards.toSorted((a, b) => a[kind] - b[kind] || a.total - b.total);
    lightest.files.push(file);
    lightest[kind] += secondsOf(file);
    lightest.total += secondsOf(file);
  }
  return shards[index - 1].files;
}

/**
 * The tests whose code names a page or the folder docs/, or imports the list of all files, and the tests that import such code.
 * @type {() => string[]}
 */
function readersOfManual() {
  const modules = sources.map((file) => {
    const code = readFileSync(file, 'utf8').replaceAll(/^ *(?:\/\/|\/?\*).*/gm, '');
    const imports = [...code.matchAll(/'(\.\.?\/[^']+)'/g)].map(([, path]) => join(dirname(file), path));
    return { file, imports, reads: /\.md\b|['`/]docs(?:\/|['`]\))|import \{[^}]*\bprojectFiles\b/.test(code) };
  });
  const readers = new Set(modules.filter(({ reads }) => reads).map(({ file }) => file));
  for (const reader of readers) for (const { file, imports } of modules) if (imports.includes(reader)) readers.add(file);
  return tests.filter((file) => readers.has(file));
}

const [list, index, count] = process.argv.slice(2);
const files = list === 'shard' ? shard(Number(index), Number(count)) : readersOfManual();
process.stdout.write(files.map((file) => `${file}\n`).join(''));
