import { afterEach, beforeEach, expect, test } from '@jest/globals';
import {
  chownSync,
  existsSync,
  lstatSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ownFolder, requireOwn, writeOwnFile } from '../../../client/new-file.ts';

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'natswarm-new-file-'));
});
afterEach(() => rmSync(dir, { recursive: true }));

test('a new file is readable by its owner only', () => {
  writeOwnFile(join(dir, 'key'), 'new');
  expect(lstatSync(join(dir, 'key')).mode & 0o777).toBe(0o600);
});

test('what is there is kept, unless it is to be replaced', () => {
  const key = join(dir, 'key');
  writeFileSync(key, 'old', { mode: 0o644 });
  expect(() => writeOwnFile(key, 'new')).toThrow(`${key} already exists`);
  expect(readFileSync(key, 'utf8')).toBe('old');
  writeOwnFile(key, 'new', true);
  expect(readFileSync(key, 'utf8')).toBe('new');
  expect(lstatSync(key).mode & 0o777).toBe(0o600);
});

test.each(['elsewhere', 'nowhere'])('nothing is written through a link that leads %s', (name) => {
  const target = join(dir, name);
  if (name === 'elsewhere') writeFileSync(target, 'another one');
  const link = join(dir, 'link');
  symlinkSync(target, link);
  expect(() => writeOwnFile(link, 'new')).toThrow('already exists');
  writeOwnFile(link, 'new', true);
  expect(lstatSync(link).isFile()).toBe(true);
  expect(existsSync(target) && readFileSync(target, 'utf8')).toBe(
    name === 'elsewhere' && 'another one',
  );
});

test('a folder that another user leads elsewhere is refused', () => {
  const link = join(dir, 'link');
  symlinkSync(dir, link);
  expect(ownFolder(link)('key')).toBe(join(link, 'key'));
  const { getuid } = process;
  process.getuid = () => (getuid?.() ?? 0) + 1;
  try {
    expect(() => ownFolder(link)).toThrow('link owned by another user');
  } finally {
    if (getuid !== undefined) process.getuid = getuid;
  }
});

test('a key that another user has put there is not taken', () => {
  const key = join(dir, 'key');
  writeOwnFile(key, 'known');
  expect(() => requireOwn(key)).not.toThrow();
  if (process.getuid?.() !== 0) return;
  chownSync(key, 65_534, 65_534);
  expect(() => requireOwn(key)).toThrow('belongs to another user');
});
