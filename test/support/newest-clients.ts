// Importing this first makes a test use docker CLI 29 and Compose 5.

import { execFileSync } from 'node:child_process';
import { dirname, join } from 'node:path';
import { expect, test } from '@jest/globals';

const bin = join(
  dirname(process.env['NATSWARM_BIN'] ?? '/usr/local/lib/natswarm/bin'),
  'clients/bin',
);
process.env['PATH'] = `${bin}:${process.env['PATH']}`;

test('the docker CLI is version 29', () => {
  const version = execFileSync('docker', ['--version'], { env: process.env, encoding: 'utf8' });
  expect(version).toMatch(/^Docker version v?29\./);
});
