// Checks that the folders of domain/ import in the order of the code map, and that the unit tests mirror them.
// `npm run lint` calls it in the repository's root.
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

const map = 'docs/internals/code-map.md';
const rows = readFileSync(map, 'utf8').matchAll(/^\| `(domain\/[^`]+)` \|/gm);
const listed = Array.from(rows, ([, folder]) => folder);
// A row that comes directly before its own subfolder is only a heading.
const order = listed.filter((folder, n) => !listed[n + 1]?.startsWith(folder));
// A subfolder with a row of its own does not have the rank of its parent.
const longestFirst = order.toSorted((a, b) => b.length - a.length);
const rankOf = (file) => order.indexOf(longestFirst.find((folder) => file.startsWith(folder)));

const sourcesIn = (folder) =>
  readdirSync(folder, { recursive: true })
    .filter((file) => file.endsWith('.ts'))
    .map((file) => join(folder, file));

function importFaultsOf(file) {
  if (rankOf(file) < 0) return [`${file}: its folder has no row in ${map}`];
  const imports = readFileSync(file, 'utf8').matchAll(/(?:from |import[ (])'(\.[^']+)'/g);
  return Array.from(imports, ([, path]) => join(dirname(file), path))
    .filter((imported) => rankOf(imported) > rankOf(file))
    .map((imported) => `${file}: imports ${imported}, which comes later in ${map}`);
}

function placeFaultsOf(test) {
  const mirrored = test.replace('test/unit/', '');
  const isMirror = rankOf(mirrored) >= 0 && existsSync(dirname(mirrored));
  return isMirror ? [] : [`${test}: its folder mirrors no folder of domain/`];
}

const faults = [
  ...sourcesIn('domain').flatMap(importFaultsOf),
  ...sourcesIn('test/unit/domain').flatMap(placeFaultsOf),
];
for (const fault of faults) process.stderr.write(`${fault}\n`);
process.exitCode = faults.length > 0 ? 1 : 0;
