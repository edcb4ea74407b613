// Docker Compose reads the compose files of the fixtures as they were recorded, and names the line of what it cannot read.

import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFile, mkdtemp, open, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { findCompose, readProject } from '../../compose/read/compose.ts';
import {
  composeDir,
  composeFixtures,
  composeProjects,
  expectRecorded,
} from '../support/compose-files.ts';
import { builtEntry } from '../support/daemon.ts';
import { until } from '../support/engine.ts';
import { hasCompose } from '../support/has-compose.ts';

let dir: string;

beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), 'natswarm-compose-test-'));
});
afterAll(() => rm(dir, { recursive: true, force: true }));

const read = (text: string | Buffer): Promise<unknown> =>
  writeFile(join(dir, 'compose.yaml'), text)
    .then(findCompose)
    .then((compose) => readProject(compose, { file: [join(dir, 'compose.yaml')] }, 'one', dir))
    .then(({ project }) => project);

(hasCompose ? describe : describe.skip)('with Docker Compose', () => {
  test.each(composeProjects)('%s', async (name) => {
    const from = process.cwd();
    process.chdir(join(composeFixtures, name));
    try {
      const all = JSON.stringify(await readProject(await findCompose(), {}, undefined, dir));
      const placed = all.replaceAll(join(composeFixtures, name), composeDir(name));
      expectRecorded(name, 'project.json', JSON.parse(placed));
    } finally {
      process.chdir(from);
    }
  });

  test('a file with a BOM, CRLF and other quotes is the same file', async () => {
    await copyFile(join(composeFixtures, 'wordpress/.env'), join(dir, '.env'));
    const text = await readFile(join(composeFixtures, 'wordpress/compose.yaml'), 'utf8');
    const plain = await read(text);
    expect(await read(`\uFEFF${text.replaceAll('\n', '\r\n')}`)).toEqual(plain);
    expect(await read(text.replaceAll('"', "'"))).toEqual(plain);
  });

  test.each([
    ['a tab', 'services:\n  web:\n\timage: web:1\n', /L(?:ine )?3|line 3/i],
    ['a key twice', 'services:\n  web:\n    image: web:1\n    image: web:2\n', /line 4.*image/],
    ['an unknown field', 'services:\n  web:\n    imag: web:1\n', /services\.web.*imag/],
    [
      'a variable that is missing',
      'services: { web: { image: "${TAG_OF_WEB:?set it}" } }',
      /set it/,
    ],
  ])('%s: the error names the place', async (_, text, message) => {
    await expect(read(text)).rejects.toThrow(message);
  });

  test('Compose ends if natswarm deploy gets SIGTERM while it reads the file', async () => {
    const pipe = join(dir, 'pipe.yaml');
    execFileSync('mkfifo', [pipe]);
    const args = ['deploy', '--host', `unix://${dir}/none.sock`, '--file', pipe, 'one'];
    const deploy = spawn(process.execPath, [builtEntry, ...args], { stdio: 'ignore' });
    // This returns when Compose has opened the pipe, and writes fail once it has ended.
    await using writer = await open(pipe, 'w');
    deploy.kill('SIGTERM');
    expect(await once(deploy, 'exit')).toEqual([143, null]);
    const hasEnded = (): Promise<boolean> =>
      writer.write('#').then(
        () => false,
        () => true,
      );
    await until(hasEnded, 5_000, 'the end of Compose');
  });
});
