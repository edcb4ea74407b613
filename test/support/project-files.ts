// The project's own files, for tests that read its text. Everything but what .gitignore names.

import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';

/** Benchmarks run from a build of the tests in dist-test/. */
export const projectRoot = resolve(import.meta.dirname, '../..').replace(/\/dist-test$/, '');

/** Names and `*.suffix` patterns; the project's .gitignore has no others. */
const ignored = ['.git', ...readProjectFile('.gitignore').split('\n').filter(Boolean)];

/** Paths of all files below the project's folder, relative to it, sorted. */
export const projectFiles: readonly string[] = filesBelow('').toSorted();

/** Whether a file is in one of the product's source folders. */
export const isProduct = (file: string): boolean => /^(?!deploy\/|docs\/|test\/)\w+\//.test(file);

function filesBelow(dir: string): string[] {
  return readdirSync(join(projectRoot, dir), { withFileTypes: true }).flatMap((entry) => {
    if (ignored.some((pattern) => matches(entry.name, pattern))) return [];
    const path = join(dir, entry.name);
    return entry.isDirectory() ? filesBelow(path) : [path];
  });
}

function matches(name: string, pattern: string): boolean {
  return pattern.startsWith('*') ? name.endsWith(pattern.slice(1)) : name === pattern;
}

export function readProjectFile(path: string): string {
  return readFileSync(join(projectRoot, path), 'utf8');
}

/** Reads a page that a test generates. With UPDATE_DOCS=1, it is first rewritten with the wanted text. */
export function generatedPage(path: string, wanted: string): string {
  if (process.env['UPDATE_DOCS'] === '1') writeFileSync(join(projectRoot, path), wanted);
  return readProjectFile(path);
}

/** Returns the value of a constant in the installer's library. */
export const installerValue = (name: string): string =>
  new RegExp(`^${name}=(.*)`, 'm').exec(readProjectFile('deploy/lib.sh'))?.[1] ?? '';
