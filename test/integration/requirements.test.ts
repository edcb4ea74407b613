import { expect, test } from '@jest/globals';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Finding } from '../../cmd/doctor/finding.ts';
import { requirements } from '../../domain/requirements.ts';
import { builtEntry } from '../support/daemon.ts';
import { run } from '../support/engine.ts';
import { projectRoot } from '../support/project-files.ts';

const read = (file: string): string => readFileSync(join(projectRoot, file), 'utf8');

/** Rows of the manual's table: what natswarm needs, and the oldest version. */
const rows = read('docs/requirements.md')
  .split('\n')
  .filter((line) => line.startsWith('| ') && !line.startsWith('| Requirement'))
  .map((line) => line.split('|').map((cell) => cell.trim()))
  .map(([, name = '', oldest = '']) => [name, oldest] as const);

test('the manual and natswarm doctor name the same requirements', async () => {
  const { stdout } = await run([process.execPath, builtEntry, 'doctor', '--json']);
  const findings = JSON.parse(stdout) as readonly Finding[];
  const names = findings.map(({ of }) => of).filter((name) => name !== 'daemon');
  expect(rows.map(([name]) => name).toSorted()).toEqual(names.toSorted());
});

test('the manual, the installer and natswarm itself want the same versions', () => {
  const wanted = Object.values(requirements).map(({ name, oldest }) => [name, oldest]);
  expect(rows.filter(([, oldest]) => /^[0-9]/.test(oldest))).toEqual(wanted);
  const { node, engine, natsServer } = requirements;
  const installer = [
    ['NODE_MIN', node],
    ['DOCKER_MIN', engine],
    ['NATS_MIN', natsServer],
  ] as const;
  for (const [variable, { oldest }] of installer)
    expect(read('deploy/lib.sh')).toContain(`\n${variable}=${oldest}\n`);
});
