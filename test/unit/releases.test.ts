// Version numbers against the recorded releases. See "A release" in CONTRIBUTING.md.

import { expect, test } from '@jest/globals';
import { version } from '../../daemon/version.ts';
import { floorLevel, newestLevel } from '../../domain/store/format/levels.ts';
import { isOlder } from '../../domain/common/requirements.ts';
import { floorVersion } from '../../domain/common/version.ts';
import { documents } from '../support/documents.ts';
import { projectFiles, readProjectFile } from '../support/project-files.ts';
import { latestRelease, recordedReleases, type Release, releases } from '../support/releases.ts';

test('the feature level does not rise under the version of a recorded release', () => {
  const namesakes: readonly Release[] = recordedReleases.filter(
    (release) => release.version === version,
  );
  expect(namesakes.filter(({ level }) => level !== newestLevel)).toEqual([]);
});

test('from 0.2.0 on, each release has a higher version than the one before', () => {
  const versions: readonly string[] = recordedReleases.map((release) => release.version);
  const numbered = versions.filter((one) => !isOlder(one, '0.2.0'));
  expect(numbered.filter((one, n) => !isOlder(numbered[n - 1] ?? '0', one))).toEqual([]);
  expect(['0.2.0', ...versions].filter((one) => isOlder(version, one))).toEqual([]);
});

test('the installer, the lock file and the release notes name this version', () => {
  expect(readProjectFile('deploy/lib.sh').match(/^OWN_(?:VERSION|LEVEL)=.*/gm)).toEqual([
    `OWN_VERSION=${version}`,
    `OWN_LEVEL=${newestLevel}`,
  ]);
  expect(JSON.parse(readProjectFile('package-lock.json'))).toHaveProperty('version', version);
  expect(/^## (.*)/m.exec(readProjectFile('CHANGELOG.md'))?.[1]).toBe(version);
});

test('the installer has the same floor as the program', () => {
  expect(readProjectFile('deploy/lib.sh').match(/^FLOOR_(?:VERSION|LEVEL)=.*/gm)).toEqual([
    `FLOOR_VERSION=${floorVersion}`,
    `FLOOR_LEVEL=${floorLevel}`,
  ]);
});

test.each(releases)('%s has a program and a state', (commit) => {
  const wanted = [`programs/${commit}.mjs.gz`, `state/${commit}/state.tar.gz`];
  expect(wanted.filter((path) => !projectFiles.includes(`test/fixtures/${path}`))).toEqual([]);
});

test('only the last release has a recorded interface', () => {
  expect(projectFiles.filter((file) => /^test\/fixtures\/interfaces\/.*json$/.test(file))).toEqual([
    `test/fixtures/interfaces/${latestRelease}.json`,
  ]);
});

test('the version that the clients require is that of the floor', () => {
  const release = recordedReleases.find(({ level }) => level === floorLevel);
  expect(release?.version).toBe(`${floorVersion}.0`);
});

test('user pages name a commit only as the output of natswarm version', () => {
  const commit = new RegExp(`(?<!\\+)(?:${releases.map((one) => one.slice(0, 7)).join('|')})`);
  const pages = documents.filter((file) => !/^(?:test|docs\/internals)\//.test(file));
  expect(pages.filter((file) => commit.test(readProjectFile(file)))).toEqual([]);
});
