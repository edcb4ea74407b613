import { afterAll, expect, test } from '@jest/globals';
import { mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { storedList } from '../../../storage/stored-list.ts';

const dir = mkdtempSync(join(tmpdir(), 'natswarm-list-'));
afterAll(() => rmSync(dir, { recursive: true }));

test('a list starts empty and is stored in a private file', () => {
  const file = join(dir, 'new.json');
  expect(storedList(file).read()).toEqual([]);
  storedList(file).write([{ id: 'a' }]);
  expect(storedList(file).read()).toEqual([{ id: 'a' }]);
  expect(statSync(file).mode & 0o777).toBe(0o600);
});

test.each(['', '[{"id"', '{}', '[null]', '[{"id":1}]'])(
  'a file with %j is reported, not read as empty',
  (text) => {
    const file = join(dir, 'damaged.json');
    writeFileSync(file, text);
    expect(() => storedList(file).read()).toThrow(file);
  },
);
