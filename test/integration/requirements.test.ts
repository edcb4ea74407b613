import { expect, test } from '@jest/globals';
import { readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { testedServers } from '../../bus/nats/accelerator.ts';
import {
  natsServerFinding,
  restic,
  resticFinding,
  rsyncFinding,
} from '../../cmd/doctor/programs.ts';
import type { Finding } from '../../domain/model/finding.ts';
import { requirements } from '../../domain/common/requirements.ts';
import { builtEntry } from '../support/daemon.ts';
import { run } from '../support/engine.ts';
import { installerValue, projectRoot } from '../support/project-files.ts';

const read = (file: string): string => readFileSync(join(projectRoot, file), 'utf8');

/** Rows of the manual's table: what natswarm needs, and the oldest version. */
const rows = read('docs/requirements.md')
  .split('\n')
  .filter((line) => line.startsWith('| ') && !line.startsWith('| Requirement'))
  .map((line) => line.split('|').map((cell) => cell.trim()))
  .map(([, name = '', oldest = '']) => [name, oldest] as const);

test('the manual and natswarm doctor name the same requirements', async () => {
  // A swarm that runs on this machine, such as the quickstart's, would add its own findings.
  const absent = join(tmpdir(), `natswarm-absent-${process.pid}`);
  const flags = [`--host=unix://${absent}.sock`, `--state-dir=${absent}`, `--run-dir=${absent}`];
  const { stdout } = await run([process.execPath, builtEntry, 'doctor', '--json', ...flags]);
  const findings = JSON.parse(stdout) as readonly Finding[];
  const names = findings.map(({ of }) => of).filter((name) => name !== 'daemon');
  expect(rows.map(([name]) => name).toSorted()).toEqual(names.toSorted());
});

test('the manual, the installer and natswarm itself want the same versions', () => {
  const wanted = [...Object.values(requirements), restic].map(({ name, oldest }) => [name, oldest]);
  expect(rows.filter(([, oldest]) => /^[0-9]/.test(oldest))).toEqual(wanted);
  const { node, engine, natsServer } = requirements;
  const installer = [
    ['NODE_MIN', node],
    ['DOCKER_MIN', engine],
    ['NATS_MIN', natsServer],
    ['RESTIC_MIN', restic],
  ] as const;
  for (const [variable, { oldest }] of installer)
    expect(read('deploy/lib.sh')).toContain(`\n${variable}=${oldest}\n`);
  expect(testedServers).toEqual([natsServer.oldest, installerValue('NATS_PREFERRED')]);
});

test('doctor advises the newest tested nats-server, and never a downgrade', () => {
  expect(natsServerFinding({ output: 'v2.15.4' })).toMatchObject({ verdict: 'ok' });
  expect(natsServerFinding({ output: 'v2.15.1' }).said).toContain('2.15.4');
  expect(natsServerFinding({ output: 'v2.15.2' }).todo).toContain('2.15.4');
  expect(natsServerFinding({ output: 'v2.16.0' }).todo).not.toContain('2.15');
});

test.each([
  [
    natsServerFinding({ output: `v${requirements.natsServer.oldest}` }),
    'ok',
    requirements.natsServer.oldest,
  ],
  [natsServerFinding({ output: 'nats-server: v2.15.2' }), 'warning', 'fast elections are disabled'],
  [
    resticFinding({ output: 'restic 0.19.1 compiled with go1.26.4 on linux/amd64' }),
    'ok',
    '0.19.1',
  ],
  [
    resticFinding({ output: 'restic 0.14.0 compiled with go1.19.8 on linux/amd64' }),
    'warning',
    '0.14.0',
  ],
  [resticFinding('missing'), 'warning', 'volume backup'],
  [rsyncFinding({ output: 'rsync  version 3.2.7  protocol version 32' }), 'ok', '3.2.7'],
  [rsyncFinding('missing'), 'warning', 'volume move'],
])(
  'a missing or old restic or rsync, or an untested nats-server is only a warning, with a remedy: %#',
  (finding, verdict, text) => {
    expect(finding).toMatchObject({ verdict, said: expect.stringContaining(text) });
    expect(finding.todo !== undefined).toBe(verdict === 'warning');
  },
);
