import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from '@jest/globals';
import { searchedEntriesMax, searchForData } from '../../../engine/holds-nothing.ts';

const root = mkdtempSync(join(tmpdir(), 'natswarm-search-'));
afterAll(() => rmSync(root, { recursive: true }));

const tooMany = `$(seq ${searchedEntriesMax + 1})`;

test.each([
  ['true', 'empty'],
  ['touch .gitkeep', 'none'],
  [String.raw`mkdir "$(printf '\377')"`, 'found'],
  ['mkdir -p a/b; touch a/.gitkeep', 'none'],
  [`mkdir $(seq ${searchedEntriesMax})`, 'none'],
  [`mkdir ${tooMany}`, 'unknown'],
  [`mkdir ${tooMany}; for dir in *; do : >$dir/file; done`, 'found'],
  ['mkdir -p a/b/c; touch a/b/c/file', 'found'],
  ['ln -s . loop', 'found'],
])('after "%s", the result of the search for data is %s', async (script, result) => {
  const cwd = mkdtempSync(join(root, 'dir'));
  execFileSync('sh', ['-ec', script], { cwd });
  expect(await searchForData(cwd)).toBe(result);
});
