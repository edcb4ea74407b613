// The oldest supported Docker Compose prints projects differently, but they must translate to the same stacks.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from '@jest/globals';
import {
  type Program,
  type ReadProject,
  readProject,
  serviceNames,
} from '../../compose/read/compose.ts';
import { stackFile } from '../../compose/translate/stack-file.ts';
import { ownNameLabel } from '../../domain/spec/labels/own-name.ts';
import {
  composeDir,
  composeFixtures,
  composeProjects,
  oldestComposeBin,
  recorded,
} from '../support/compose-files.ts';

const compose: Program = [join(oldestComposeBin, 'docker-compose')];
const dir = mkdtempSync(join(tmpdir(), 'natswarm-compose-test-'));
afterAll(() => rmSync(dir, { recursive: true, force: true }));

/** This version of Compose itself rejects `gpus`, and a network that an included file also defines. */
const unreadable: readonly string[] = ['media', 'monitoring'];

/** Translates a project, without the defaults and unset variables that only current versions print. */
function translated({ project, values, projectDir, warnings }: ReadProject): unknown {
  const { stack, files, notes } = stackFile(project, { projectDir, values, filesDir: '/contents' });
  return JSON.parse(
    JSON.stringify({ stack, files: [...files], notes: notes.toSorted(), warnings }),
    (key, value) => {
      const isDefault =
        (key === 'protocol' && value === 'tcp') || (key === 'mode' && value === 'ingress');
      const isUnset = /^[A-Z_]+$/.test(key) && value === null;
      return isDefault || isUnset ? undefined : value;
    },
  );
}

test.each(composeProjects.filter((name) => !unreadable.includes(name)))(
  '%s translates to the same stack',
  async (name) => {
    const from = process.cwd();
    process.chdir(join(composeFixtures, name));
    const read = await readProject(compose, {}, undefined, dir).finally(() => process.chdir(from));
    const placed = JSON.stringify(read).replaceAll(join(composeFixtures, name), composeDir(name));
    expect(translated(JSON.parse(placed))).toEqual(
      translated(recorded(name, 'project.json') as ReadProject),
    );
  },
);

test.each(['0MODE', '0oMODE', '"0MODE"', '"${UNSET_MODE:-0MODE}"'])(
  'a mode that is written as %s is octal',
  async (form) => {
    const modes =
      '000 200 400 440 444 500 540 550 555 600 640 644 660 664 666 700 750 755 770 775 777'.split(
        ' ',
      );
    const uses = modes
      .map((mode) => `{ source: key, target: /${mode}, mode: ${form.replace(/(?<!_)MODE/, mode)} }`)
      .join();
    const file = join(dir, 'compose.yaml');
    writeFileSync(
      file,
      `services: { web: { image: web, secrets: [${uses}], configs: [${uses}] } }`,
    );
    const { project } = await readProject(compose, { file: [file] }, 'one', dir);
    const expected = modes.map((mode) => ({ mode: Number.parseInt(mode, 8) }));
    expect(stackFile(project, { values: {}, filesDir: dir }).stack).toMatchObject({
      services: { web: { secrets: expected, configs: expected } },
    });
  },
);

test.each([
  ['./users', join(dir, 'users')],
  ['${UNSET_FILE:-/srv/users}', '/srv/users'],
])('a secret that only a route names is read from %s', async (source, path) => {
  const file = join(dir, 'compose.yaml');
  writeFileSync(
    file,
    `services: { web: { image: web, ports: ["\${UNSET_PORT:-80}:80"], labels: { natswarm.http.auth: users } } }
secrets: { users: { file: "${source}" }, unused: { file: ./unused } }`,
  );
  const { project } = await readProject(compose, { file: [file] }, 'one', dir);
  expect(project.secrets).toEqual({ users: { name: 'one_users', file: path } });
});

test('Compose passes the own-name label on, and does not take it for an extension', async () => {
  const file = join(dir, 'compose.yaml');
  writeFileSync(
    file,
    `services: { web: { image: web, deploy: { labels: { ${ownNameLabel}: vip } } } }`,
  );
  const { project } = await readProject(compose, { file: [file] }, 'one', dir);
  expect(project.services?.['web']?.deploy?.labels).toEqual({ [ownNameLabel]: 'vip' });
});

test('the services of inactive profiles are listed, even if their env_file is missing', async () => {
  const input =
    'services: { web: { image: web }, debug: { image: web, profiles: [debug], env_file: missing.env } }';
  const names = await serviceNames(compose, { file: ['-'], input }, 'one');
  expect(names?.toSorted()).toEqual(['debug', 'web']);
});
