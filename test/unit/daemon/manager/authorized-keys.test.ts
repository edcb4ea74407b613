import {
  lstatSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { authorizeKeys } from '../../../../daemon/manager/authorized-keys.ts';
import { World } from '../../domain/interface/commands/helpers.ts';

const world = new World();
const PublicKey = `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${'A'.repeat(43)}`;
world.run('client.create', { spec: { Name: 'ci', Allow: ['view:shop'], PublicKey } });
const Line = `restrict,command="natswarm key-session id1 /api.sock" ${PublicKey} natswarm:ci`;

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'natswarm-keys-'));
});
afterEach(() => rmSync(dir, { recursive: true }));

function authorize(isDry: boolean, settings: object = {}) {
  const all = { authorizedkeysfile: `${dir}/%u/keys ${dir}/second`, ...settings };
  const ports = {
    read: async () => world.store,
    socket: '/api.sock',
    settings: async () => new Map(Object.entries(all)),
  };
  return authorizeKeys(ports, isDry);
}

test('a missing file is created for root only, but not by a check', async () => {
  expect(await authorize(true)).toEqual({ Missing: [{ Name: 'ci', Line }] });
  expect(await authorize(false)).toEqual({ Missing: [] });
  expect(readFileSync(join(dir, 'root/keys'), 'utf8')).toBe(`${Line}\n`);
  expect(['root', 'root/keys'].map((path) => statSync(join(dir, path)).mode & 0o777)).toEqual([
    0o700, 0o600,
  ]);
  expect(await authorize(true)).toEqual({ Missing: [] });
});

test('a linked file keeps its link, its mode and its bytes', async () => {
  const [link, file] = [join(dir, 'link'), join(dir, 'file')];
  const content = Buffer.from('ssh-rsa AAAA Jos\xe9', 'latin1');
  writeFileSync(file, content, { mode: 0o644 });
  symlinkSync(file, link);
  await authorize(false, { authorizedkeysfile: link });
  expect(readFileSync(file)).toEqual(Buffer.concat([Buffer.from(`${Line}\n`), content]));
  expect([lstatSync(link).isSymbolicLink(), statSync(file).mode & 0o777]).toEqual([true, 0o644]);
});

test.each([
  [{ permitrootlogin: 'no' }, 'forced-commands-only'],
  [{ forcecommand: '/usr/bin/menu' }, 'ForceCommand'],
  [{ authorizedkeysfile: 'none' }, 'AuthorizedKeysFile none'],
])('nothing is written if sshd has %j', async (settings, text) => {
  expect((await authorize(false, settings)).Error).toContain(text);
  expect(statSync(join(dir, 'root'), { throwIfNoEntry: false })).toBeUndefined();
});
