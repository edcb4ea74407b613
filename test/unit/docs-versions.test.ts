// The manual describes today's product beside the last release. What concerns older releases belongs in the changelog.

import { expect, test } from '@jest/globals';
import { documents, matchesOf } from '../support/documents.ts';
import { readProjectFile } from '../support/project-files.ts';
import { recordedReleases, type Release } from '../support/releases.ts';

const lastRelease = recordedReleases.at(-1) as Release;
const minorOf = (version: string): string => version.split('.').slice(0, 2).join('.');
const oldMinors = new Set(recordedReleases.map(({ version }) => minorOf(version)));
oldMinors.delete(minorOf(lastRelease.version));

/** Matches `0.4` and `0.4.0`, but no part of an IP address, no quantity with a unit, and no value of a flag or variable. */
const versionPattern = /(?<![\d.=]|--[a-z-]{1,30} )\d+\.\d+(?:\.\d+)?(?!\.?\d|[%×–]| s\b)/g;

function oldNamesIn(text: string): readonly string[] {
  const versions = matchesOf(text, versionPattern).filter((one) => oldMinors.has(minorOf(one)));
  const levels = matchesOf(text, /\blevel\s(\d+)/gi).filter((n) => Number(n) < lastRelease.level);
  return [...versions, ...levels.map((level) => `level ${level}`)];
}

/** Removes the tables of results, whose numbers have no units. */
const withoutMeasurements = (text: string): string => text.replaceAll(/^\|.*/gm, '');

test.each([
  ['Before 0.4, it did not wait.', ['0.4']],
  ['It needs natswarm 0.5.', ['0.5']],
  ['an export from 0.3.0, at feature level 25', ['0.3.0', 'level 25']],
  ['After 0.5 s, 0.1–8 s, 0.5% or 0.2×', []],
  ['--reserve-cpu 0.5 on 0.0.0.0 and 10.0.0.1, with restic 0.14', []],
  [`${lastRelease.version} has level ${lastRelease.level}`, []],
])('"%s" names %j', (text, names) => {
  expect(oldNamesIn(text)).toEqual(names);
});

test('only the changelog names a version or a feature level from before the last release', () => {
  const found = documents
    .filter((page) => page !== 'CHANGELOG.md')
    .flatMap((page) => {
      const text = readProjectFile(page);
      const checked = page === 'docs/performance.md' ? withoutMeasurements(text) : text;
      return oldNamesIn(checked).map((name) => `${page}: ${name}`);
    });
  expect(found).toEqual([]);
});
