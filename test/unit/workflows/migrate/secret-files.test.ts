import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  removeSecrets,
  secretPath,
  writeSecrets,
} from '../../../../workflows/migrate/secret-files.ts';

type Files = Readonly<Record<string, string>>;
const manifest = '.natswarm-export.json';

let dir: string;
beforeEach(() => {
  dir = fs.mkdtempSync(join(tmpdir(), 'natswarm-export-'));
});
afterEach(() => fs.rmSync(dir, { recursive: true }));

const exportSecrets = (files: Files): void =>
  writeSecrets(
    dir,
    new Map(Object.entries(files).map(([name, text]) => [name, Buffer.from(text)])),
  );
function userWrites(files: Files): void {
  fs.mkdirSync(secretPath(dir), { recursive: true });
  for (const [name, text] of Object.entries(files)) fs.writeFileSync(secretPath(dir, name), text);
}
const contents = (): Files =>
  Object.fromEntries(
    fs
      .readdirSync(secretPath(dir))
      .map((name) => [name, fs.readFileSync(secretPath(dir, name), 'utf8')]),
  );

test('a second export replaces the first, and the import leaves nothing behind', () => {
  exportSecrets({ password: 'old', gone: 'x' });
  exportSecrets({ password: 'new' });
  expect(contents()).toEqual({ password: 'new', [manifest]: expect.any(String) });
  expect(fs.statSync(secretPath(dir, manifest)).mode & 0o777).toBe(0o600);
  removeSecrets(dir);
  expect(fs.readdirSync(dir)).toEqual([]);
});

test.each<[string, Files, Files]>([
  ['an unrelated file', { 'tls.key': 'mine' }, { password: 'sesame' }],
  ['a file, with --no-secrets,', { password: 'mine' }, {}],
  ['the source file of a secret', { password: 'sesame' }, { password: 'sesame' }],
  ['an empty directory', {}, { password: 'sesame' }],
])('%s survives two exports and the import', (_, existing, secrets) => {
  userWrites(existing);
  exportSecrets(secrets);
  exportSecrets(secrets);
  removeSecrets(dir);
  expect(contents()).toEqual(existing);
});

test('files that were added or edited after the export are kept', () => {
  exportSecrets({ password: 'sesame', token: 't' });
  userWrites({ password: 'edited', added: 'mine' });
  removeSecrets(dir);
  expect(contents()).toEqual({ password: 'edited', added: 'mine' });
});

test('a conflicting file or symlink stops the export before it changes anything', () => {
  exportSecrets({ token: 't' });
  userWrites({ password: 'mine' });
  fs.symlinkSync('password', secretPath(dir, 'link'));
  const before = contents();
  expect(() => exportSecrets({ password: 'sesame' })).toThrow(secretPath(dir, 'password'));
  expect(() => exportSecrets({ link: 'mine' })).toThrow(secretPath(dir, 'link'));
  expect(contents()).toEqual(before);
});

test.each<Files>([{}, { [manifest]: '{"files' }])(
  'nothing is removed without a valid manifest: %j',
  (files) => {
    userWrites({ ...files, password: 'sesame' });
    removeSecrets(dir);
    expect(contents()).toEqual({ ...files, password: 'sesame' });
  },
);

test('a manifest cannot name a file outside its directory', () => {
  const files = [{ name: '../outside', sha256: createHash('sha256').update('x').digest('hex') }];
  userWrites({ '../outside': 'x', [manifest]: JSON.stringify({ createdFolder: true, files }) });
  removeSecrets(dir);
  expect(fs.readdirSync(dir)).toEqual(['outside']);
});
