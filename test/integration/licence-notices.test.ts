// The build's licence notices cover what the bundles contain, and are shipped with them.

import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from '@jest/globals';
import { run } from '../support/engine.ts';
import { fullTest } from '../support/full-test.ts';
import { must } from '../support/debian-host.ts';
import { projectRoot, readProjectFile } from '../support/project-files.ts';

const noticesFile = 'dist/page/THIRD-PARTY-NOTICES.txt';
const notices = readProjectFile(noticesFile);
const dir = mkdtempSync(join(tmpdir(), 'natswarm-notices-'));
afterAll(() => rmSync(dir, { recursive: true }));

/** Reads the source maps, which are independent of the lists that the notices are made from. */
function packagesInProgram(): readonly string[] {
  const folders = readdirSync('dist/cmd')
    .filter((name) => /^(?:cli|part-.*)\.js\.map$/.test(name))
    .flatMap((name) => JSON.parse(readProjectFile(`dist/cmd/${name}`)).sources as string[])
    .flatMap((path) => /^[./]*((?:node_modules\/(?:@[^/]+\/)?[^/]+\/)+)/.exec(path)?.[1] ?? []);
  // A package's own source map can name folders of its build, which are not installed.
  return [...new Set(folders)].filter((folder) => existsSync(folder));
}

test('every bundled package has a notice with its version and the text of its licence', () => {
  const inDashboard = ['preact', '@preact/signals', '@preact/signals-core'];
  const folders = [...packagesInProgram(), ...inDashboard.map((name) => `node_modules/${name}`)];
  expect(folders.length).toBeGreaterThan(100);
  const sections = notices.split(`\n${'-'.repeat(78)}\n`);
  const missing = folders.filter((folder) => {
    const { name, version, license } = JSON.parse(readProjectFile(`${folder}/package.json`));
    const title = sections.indexOf(`${name} ${version} (${license})`);
    return title < 0 || !/warrant/i.test(sections[title + 1] ?? '');
  });
  expect(missing).toEqual([]);
});

test('packages that the bundles leave out have no notice', () => {
  expect(notices).not.toMatch(/^(?:ssh2|tar-fs|jest) \d/m);
});

test('a bundled package without a licence text is an error', async () => {
  const folder = join(dir, 'node_modules/odd');
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, 'package.json'), '{"license":"Odd-1.0","author":"Somebody"}');
  const script = `import('./deploy/bundle-notices.js').then((it) => it.thirdPartyNotices(['${folder}/index.js']))`;
  const result = await run([process.execPath, '-e', script]);
  expect(result).toMatchObject({ code: 1, stderr: expect.stringContaining('text of "Odd-1.0"') });
});

test('the copyright file of the Debian package contains the notices', async () => {
  const copyright = await must([process.execPath, 'deploy/deb-copyright.js', '/dev/null']);
  expect(copyright.includes(notices.trim())).toBe(true);
});

test('the archive that node add uploads contains the notices', async () => {
  // The archive is made from the folders beside the running program, so this is laid out like an installation.
  const [program, archive] = [join(dir, 'cmd/archive.mjs'), join(dir, 'program.tgz')];
  symlinkSync(join(projectRoot, 'dist/page'), join(dir, 'page'));
  symlinkSync(join(projectRoot, 'deploy'), join(dir, 'deploy'));
  await must([process.execPath, 'deploy/bundle.js', 'workflows/node/archive.ts', program]);
  const script = `import('${program}').then(async (it) => fs.writeFileSync('${archive}', await it.programArchive()))`;
  await must([process.execPath, '-e', script]);
  expect(await must(['tar', '-tf', archive])).toContain(noticesFile);
});

fullTest('the npm tarball contains the notices', async () => {
  const listing = await must(['npm', 'pack', '--dry-run', '--json', '--ignore-scripts']);
  expect(listing).toContain(`"${noticesFile}"`);
});
