// What runs besides our own code: docs/internals/packages.md against package.json, package-lock.json and the imports.

import { expect, test } from '@jest/globals';
import { isProduct, projectFiles, readProjectFile } from '../support/project-files.ts';

type Names = Readonly<Record<string, string>>;
interface Locked {
  readonly dependencies?: Names;
  readonly optionalDependencies?: Names;
  readonly dev?: boolean;
  readonly hasInstallScript?: boolean;
}
const manifest = JSON.parse(readProjectFile('package.json')) as {
  readonly dependencies: Names;
  readonly devDependencies: Names;
  readonly allowScripts: Readonly<Record<string, boolean>>;
  readonly scripts: Names;
};
const { packages } = JSON.parse(readProjectFile('package-lock.json')) as {
  readonly packages: Readonly<Record<string, Locked>>;
};
const [runtime = '', parts = '', scripts = ''] = readProjectFile(
  'docs/internals/packages.md',
).split(/^## (?:Undocumented interfaces|Install scripts)$/m);

/** Names and the rest of their rows, from a table whose first column has names. */
const rowsOf = (text: string): Readonly<Record<string, readonly string[]>> =>
  Object.fromEntries(
    [...text.matchAll(/^\| `([^`]+)` \|(.*)\|$/gm)].map(([, name = '', rest = '']) => [
      name,
      rest.split('|').map((cell) => cell.trim()),
    ]),
  );

/** Packages that a part of the product imports. */
function importsOf(isIncluded: (file: string) => boolean): readonly string[] {
  const files = projectFiles.filter((file) => isIncluded(file) && /\.tsx?$/.test(file));
  const names = files.flatMap((file) =>
    [...readProjectFile(file).matchAll(/ from '([^'.][^']*)';$/gm)]
      .map(([, name = '']) => /^(?:@[^/]+\/)?[^/]+/.exec(name)?.[0] ?? '')
      .filter((name) => !name.startsWith('node:')),
  );
  return [...new Set(names)].toSorted();
}
const imported = importsOf(isProduct);

/** These packages and what they bring. */
function withTheirs(names: readonly string[]): ReadonlySet<string> {
  const all = new Set(names);
  for (const name of all) {
    const { dependencies, optionalDependencies } = packages[`node_modules/${name}`] ?? {};
    for (const theirs of Object.keys({ ...dependencies, ...optionalDependencies })) all.add(theirs);
  }
  return all;
}
const nameOf = (path: string): string => path.replace(/^.*node_modules\//, '');
const withScript = Object.keys(packages)
  .filter((path) => packages[path]?.hasInstallScript === true)
  .map(nameOf);

test('every package that runs is named with a reason, and none more', () => {
  const rows = rowsOf(runtime);
  expect(Object.keys(rows)).toEqual(imported);
  for (const cells of Object.values(rows))
    expect(cells).toEqual([expect.stringMatching(/\w/), expect.stringMatching(/\w/)]);
});

test('private parts of others are used in the listed files only', () => {
  const listed = [...parts.matchAll(/\| `((?!test)\w+\/[^`]+)` \|/g)].map(([, file]) => file);
  const marks =
    /\b_handle\b|\bonIncoming\b|\bprotocol\.transport\b|\bmodem\.dial\b|\$NRG\.|& \{ size\(\)/;
  const using = projectFiles.filter((file) => isProduct(file) && marks.test(readProjectFile(file)));
  expect(using.length).toBeGreaterThan(0);
  expect(listed).toEqual(expect.arrayContaining(using));
});

test('every package that runs has one exact version, except xstate, which applications share', () => {
  const versions = { ...manifest.dependencies, ...manifest.devDependencies };
  expect(versions['xstate']).toBe('^5.19.2');
  for (const name of imported.filter((other) => other !== 'xstate'))
    expect(versions[name]).toMatch(/^(npm:@?[\w/-]+@)?\d+\.\d+\.\d+$/);
});

test('only what the SDK imports is installed with natswarm: its program has the rest in it', () => {
  expect(Object.keys(manifest.dependencies)).toEqual(
    importsOf((file) => /^(sdk|supervisors|domain\/interface\/operations)\//.test(file)),
  );
});

test('npm audit --omit=dev covers every package that ships', () => {
  const isDev = (name: string): boolean => packages[`node_modules/${name}`]?.dev === true;
  expect(imported.filter(isDev)).toEqual([]);
});

test('no package that runs has an install script, and those that bring one are named', () => {
  expect(withScript.filter((name) => imported.includes(name))).toEqual([]);
  const all = withTheirs(imported);
  expect(withScript.filter((name) => all.has(name)).toSorted()).toEqual(
    Object.keys(rowsOf(scripts)),
  );
});

test('npm builds the package when it packs it', () => {
  // deploy/prepare.js takes the first of them out for the time of packing
  expect(manifest.scripts).toMatchObject({
    prepare: 'node deploy/prepare.js',
    postpack: 'node deploy/prepare.js --restore',
  });
});

test('no install runs scripts of others', () => {
  expect(manifest.allowScripts).toEqual(
    Object.fromEntries(withScript.map((name) => [name, false])),
  );
  const lines = projectFiles
    .filter((file) => /^(deploy|\.ci)\/[^.]+(\.sh)?$/.test(file))
    .flatMap((file) => readProjectFile(file).split('\n'));
  const installs = lines.filter((line) => /^[^#]*\bnpm (ci|i|install)\b/.test(line));
  expect(installs.length).toBeGreaterThan(1);
  expect(installs.filter((line) => !line.includes(' --ignore-scripts'))).toEqual([]);
});
