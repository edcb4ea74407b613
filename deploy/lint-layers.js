// Checks that the folders of domain/ import in the order of the code map. `npm run lint` calls it in the repository's root.
import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

const map = 'docs/internals/code-map.md';
const rows = readFileSync(map, 'utf8').matchAll(/^\| [a-z ]+ \| `(domain\/[^`]*)` \|/gm);
const order = Array.from(rows, ([, folder]) => folder);
const rankOf = (file) => order.indexOf(/^domain\/(?:[^/]+\/)?/.exec(file)?.[0]);

function faultsOf(file) {
  if (rankOf(file) < 0) return [`${file}: its folder has no row in ${map}`];
  const imports = readFileSync(file, 'utf8').matchAll(/(?:from |import[ (])'(\.[^']+)'/g);
  return Array.from(imports, ([, path]) => join(dirname(file), path))
    .filter((imported) => rankOf(imported) > rankOf(file))
    .map((imported) => `${file}: imports ${imported}, which comes later in ${map}`);
}

const faults = readdirSync('domain', { recursive: true })
  .filter((file) => file.endsWith('.ts'))
  .flatMap((file) => faultsOf(join('domain', file)));
for (const fault of faults) process.stderr.write(`${fault}\n`);
process.exitCode = faults.length > 0 ? 1 : 0;
