import { afterAll, expect, test } from '@jest/globals';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { readExport } from '../../../../workflows/migrate/folder.ts';

const dir = mkdtempSync(join(tmpdir(), 'natswarm-export-'));
afterAll(() => rmSync(dir, { recursive: true }));

test.each([
  ['{\n  "Format": 1,\n}', /swarm\.json is not valid JSON: .* line 3, column 1$/],
  ['', /swarm\.json is not valid JSON: .* line 1, column 1$/],
  ['null', /swarm\.json was not written by this version/],
])('the export %j is rejected', (text, error) => {
  writeFileSync(join(dir, 'swarm.json'), text, { mode: 0o600 });
  expect(() => readExport(dir)).toThrow(error);
});
