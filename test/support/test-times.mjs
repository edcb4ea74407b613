// test/times.txt: the seconds that each test file took in each tier.

import { existsSync, readFileSync, writeFileSync } from 'node:fs';

const path = new URL('../times.txt', import.meta.url);
const header = `# Seconds in the default tier, seconds in the full tier, and the file. "deploy/test --record-times" updates this table.\n`;
const column = (process.env.NATSWARM_TEST_TIER ?? 'default') === 'default' ? 0 : 1;
/** For files without a record. */
const defaultSeconds = { unit: 1, sim: 30, integration: 60, cluster: 240 };
/** Hundreds of unit tests are faster, and need no row. */
const unitSecondsMin = 4;

/** @type {Map<string, string[]>} */
const table = new Map([...readFileSync(path, 'utf8').matchAll(/^ *(\d+|-) +(\d+|-) +(\S+)$/gm)].map((row) => [row[3], row.slice(1, 3)]));

/** @type {(file: string) => string} */
export const kindOf = (file) => file.split('/')[1];

/** @type {(file: string) => number} */
export function secondsOf(file) {
  const row = table.get(file) ?? [];
  return Number(row[column]) || Number(row[1 - column]) || defaultSeconds[kindOf(file)];
}

/** @type {(results: { file: string, seconds: number }[]) => void} */
export function recordTimes(results) {
  for (const { file, seconds } of results) table.set(file, (table.get(file) ?? ['-', '-']).with(column, String(Math.max(1, seconds))));
  const needsRow = (file) => kindOf(file) !== 'unit' || table.get(file).some((cell) => Number(cell) >= unitSecondsMin);
  const files = [...table.keys()].filter((file) => existsSync(file) && needsRow(file)).sort();
  const rows = files.map((file) => `${table.get(file).map((cell) => cell.padStart(5)).join(' ')}  ${file}\n`);
  writeFileSync(path, header + rows.join(''));
}
