// `npm run search -- --sweeps`: runs every case of the sweeps, of which deploy/test runs only a sample. See `sample` in test/support/tier.ts.

import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

const importsSweep = /^import \{[^}]*\b(?:sample|hasWholeSweeps)\b[^}]*\} from '.*\/tier\.ts'/m;
const files = ['test/sim', 'test/unit']
  .flatMap((folder) => readdirSync(folder, { recursive: true }).map((name) => join(folder, name)))
  .filter((file) => file.endsWith('.test.ts') && importsSweep.test(readFileSync(file, 'utf8')));
const env = { ...process.env, NATSWARM_TEST_TIER: 'sweeps' };
const { status } = spawnSync('node_modules/.bin/jest', ['--maxWorkers=100%', '--runTestsByPath', ...files], { env, stdio: 'inherit' });
process.exit(status ?? 1);
