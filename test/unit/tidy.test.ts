// Style as a test: what the compiler and the linter do not see.

import { dirname, join } from 'node:path';
import { expect, test } from '@jest/globals';
import * as levels from '../../domain/store/format/levels.ts';
import { isProduct, projectFiles, projectRoot, readProjectFile } from '../support/project-files.ts';

const linesMax = { product: 400, others: 500 } as const;

/** Product files that nothing in the product imports, and why they are there. */
const entries: Readonly<Record<string, string>> = {
  'cmd/cli.ts': 'the program',
  'dashboard/ui/main.tsx': 'the live page',
  'sdk/browser.ts': 'the SDK for pages',
  'sdk/testing.ts': 'the swarm for tests of programs',
};

const sources = projectFiles.filter((file) => /\.tsx?$/.test(file));
/** Nobody has written these by hand. */
const isMade = /^package-lock\.json$|^test\/fixtures\/.*\.json$|\.(gz|png)$/;
const texts = projectFiles.filter((file) => !isMade.test(file));
const lines = (file: string): readonly string[] => readProjectFile(file).split('\n');

/** `file:line: text` of every line that matches. */
const linesWith = (files: readonly string[], pattern: RegExp): readonly string[] =>
  files.flatMap((file) =>
    lines(file).flatMap((line, n) =>
      pattern.test(line) ? [`${file}:${n + 1}: ${line.trim()}`] : [],
    ),
  );

/** Counts the lines that are neither blank nor only a comment. */
function countCodeLines(file: string, text: string): number {
  const hasSlashComments = /\.(?:tsx?|m?js|css|go|c)$/.test(file);
  // Only a comment that starts its line is removed, so that a glob in a string cannot hide code.
  const comments = hasSlashComments ? /^[ \t]*(?:\/\/.*|\/\*[\s\S]*?\*\/)/gm : /^[ \t]*#.*/gm;
  const code = text.replaceAll(comments, '');
  return code.split('\n').filter((line) => line.trim() !== '').length;
}

test.each([
  ['a.ts', '// comment\n\n  /**\n   * comment\n   */\nrun(); // comment\n', 1],
  ['a.ts', '/* comment */ run();\n#field = 1;\n*items() {}\n', 3],
  ['a.ts', "find('a/*');\nrun();\nfind('*/b');\n", 3],
  ['script', '# comment\n\ncase $1 in\n  /*) echo $# ;;\n  */) ;;\nesac\n', 4],
])('only code counts towards the length of %s: %j', (file, text, count) => {
  expect(countCodeLines(file, text)).toBe(count);
});

test('no source file has more lines of code than its limit', () => {
  const isLong = (file: string): boolean =>
    countCodeLines(file, readProjectFile(file)) >
    (isProduct(file) ? linesMax.product : linesMax.others);
  expect(texts.filter((file) => !file.endsWith('.md') && isLong(file))).toEqual([]);
});

test('every actor is made by a supervisor’s child, which puts it into the registry', () => {
  const others = sources.filter((file) => isProduct(file) && file !== 'supervisors/child.ts');
  expect(linesWith(others, /\b(createActor|spawnChild)\b/)).toEqual([]);
});

test('nothing is left for later in a comment', () => {
  const marks = ['FIX' + 'ME', 'TO' + 'DO', 'XX' + 'X'];
  expect(linesWith(texts, new RegExp(`\\b(${marks.join('|')})\\b`))).toEqual([]);
});

test('nobody writes to the console: logs go through daemon/log.ts', () => {
  const call = new RegExp(`\\bcons${'ole'}\\.`);
  expect(linesWith(sources.filter(isProduct), call)).toEqual([]);
});

test('no daemon calls AbortSignal.any, whose sources keep each signal that has a listener', () => {
  const inDaemons = sources.filter((file) => isProduct(file) && !file.startsWith('dashboard/ui/'));
  expect(linesWith(inDaemons, /AbortSignal\.any\(/)).toEqual([]);
});

test('no key comes from generateKeyPair: reading such a key has deadlocked Node.js', () => {
  expect(linesWith(sources.filter(isProduct), /generateKeyPair(Sync)?\(/)).toEqual([]);
});

test('subjects of the bus are built in bus/subjects.ts only', () => {
  const others = sources.filter(
    (file) => isProduct(file) && !file.startsWith('sdk/') && file !== 'bus/subjects.ts',
  );
  expect(linesWith(others, /natswarm\.(v\d|[*>])/)).toEqual([]);
});

test('api/ and storage/ call the engine through engine/, except to forward a client’s request', () => {
  const callers = sources.filter((file) => /^(?:api\/(?!proxy\/)|storage\/)/.test(file));
  const call =
    /\bengine\s*\.(?:docker|send|open|socketPath|(?:json|post)\(\s*['`]\/|fetch\([^)]*path: ['`]\/)/;
  const direct = callers.filter((file) => call.test(readProjectFile(file)));
  expect(direct).toEqual([]);
});

test('a feature level has a constant only until the floor reaches it', () => {
  // The newest level is the floor until a release adds one.
  const { floorLevel, levelOfUnversioned: _, newestLevel: __, ...others } = levels;
  const reached = Object.entries(others).filter(
    ([, value]) => typeof value === 'number' && value <= floorLevel,
  );
  expect(reached).toEqual([]);
});

test('no file names a path of the machine that it was written on', () => {
  const home = /(?<![\w.$}-])\/(home|work|Users|build|builds|workspace)\/[\w.-]+/;
  expect(linesWith(texts, home)).toEqual([]);
  const here = new RegExp(`(?<![\\w.$}-])${projectRoot.replaceAll(/[^\w/]/g, '\\$&')}/`);
  expect(linesWith(texts, here)).toEqual([]);
});

test('no file names a package registry or a mirror', () => {
  const mirror = /https?:\/\/(registry|deb|security|snapshot|mirrors?|packages|proxy)\b[.\w-]*/;
  expect(linesWith(projectFiles, mirror)).toEqual([]);
  expect(linesWith(['package-lock.json'], /"resolved": "\w+:/)).toEqual([]);
});

test('every product file is reached from an entry', () => {
  const reached = new Set<string>();
  const visit = (file: string): void => {
    if (reached.has(file) || !sources.includes(file)) return;
    reached.add(file);
    for (const next of importsOf(file)) visit(next);
  };
  for (const entry of Object.keys(entries)) visit(entry);
  expect(sources.filter((file) => isProduct(file) && !reached.has(file))).toEqual([]);
});

test('every product folder has an import rule', () => {
  const rules = readProjectFile('.oxlintrc.json');
  const folders = new Set(sources.filter(isProduct).map((file) => file.split('/')[0]));
  expect([...folders].filter((folder) => !rules.includes(`"${folder}/ may import`))).toEqual([]);
});

test('what is listed as an entry is there and imported by nobody else in the product', () => {
  const imported = new Set(sources.filter(isProduct).flatMap(importsOf));
  for (const entry of Object.keys(entries)) {
    expect(sources).toContain(entry);
    expect([...imported]).not.toContain(entry);
  }
});

/** Product files that a file imports, types included. */
const importsOf = (file: string): readonly string[] =>
  [...readProjectFile(file).matchAll(/(?:from|import)\s*\(?\s*'(\.{1,2}\/[^']+)'/g)].map((match) =>
    join(dirname(file), match[1] ?? ''),
  );
