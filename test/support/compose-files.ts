// The compose files of test/fixtures/compose/: each folder has a project, what Docker Compose reads of it, and the stack that comes of it.

import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from '@jest/globals';
import { projectRoot } from './project-files.ts';

export const composeFixtures = join(projectRoot, 'test/fixtures/compose');
export const composeProjects = readdirSync(composeFixtures, { withFileTypes: true })
  .filter((entry) => entry.isDirectory())
  .map(({ name }) => name)
  .sort();

/** The directory with the oldest supported Docker Compose, which `deploy/test` installs. */
export const oldestComposeBin: string = join(
  process.env['NATSWARM_BIN'] ?? '/usr/local/lib/natswarm/bin',
  '../oldest-compose/bin',
);

/** Where the recorded projects are said to be. */
export const composeDir = (name: string): string => `/srv/${name}`;

export const recorded = (name: string, file: string): unknown =>
  JSON.parse(readFileSync(join(composeFixtures, name, file), 'utf8'));

/** Compares with the recorded file; with `NATSWARM_GOLDEN=write`, writes it. */
export function expectRecorded(name: string, file: string, value: unknown): void {
  if (process.env['NATSWARM_GOLDEN'] === 'write')
    writeFileSync(join(composeFixtures, name, file), `${JSON.stringify(value, undefined, 2)}\n`);
  expect(value).toEqual(recorded(name, file));
}
