import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from '@jest/globals';
import { readText } from '../../../../daemon/read-text.ts';
import { dataText } from '../../../../domain/model/dependency.ts';
import { usersOf } from '../../../../domain/proxy/users.ts';
import { parseRecoveryFile } from '../../../../domain/volumes/recovery/file.ts';
import { resticSettings } from '../../../../domain/spec/restic-settings.ts';
import { read as readCertificate } from '../../../../pki/adapters/acme.ts';
import { service, Shop } from '../releases/world.ts';

test.each<[string, (text: string) => Buffer]>([
  ['UTF-8 with a mark', (text) => Buffer.from(`\ufeff${text}`)],
  ['UTF-16LE', (text) => Buffer.from(`\ufeff${text}`, 'utf16le')],
  ['UTF-16BE', (text) => Buffer.from(`\ufeff${text}`, 'utf16le').swap16()],
])('alert targets and users are read from secrets in %s', (_, encode) => {
  const shop = new Shop();
  const user = `ann:{SHA}${'a'.repeat(27)}=`;
  for (const [Name, text] of Object.entries({ hook: 'https://ntfy.sh/ops', users: user })) {
    const Data = encode(`# 一 für\r\n${text}\r\n`).toString('base64');
    shop.world.send('secret.create', { spec: { Name, Data } });
  }
  shop.submit([service('web', 'web:1')]);
  expect(usersOf(shop.store, shop.service('web').spec, 'users')).toEqual({ users: [user] });
  expect(shop.world.send('alert.add', { id: 'ops', secret: 'hook' })).toMatchObject({
    type: 'ntfy',
  });
});

test.each(['', 'a', 'key\0value', 'key\0', 'key\0\0\0\0'])('%j is not taken for UTF-16', (text) => {
  expect(dataText(btoa(text))).toBe(text);
});

describe.each<[string, (text: string) => Buffer]>([
  ['UTF-16LE', (text) => Buffer.from(text, 'utf16le')],
  ['UTF-16BE', (text) => Buffer.from(text, 'utf16le').swap16()],
])('%s without a mark gets one clear error', (_, encode) => {
  const error =
    'contains NUL bytes, so it may be UTF-16 without a byte order mark; save it as UTF-8';
  const secretText = (text: string): string => dataText(encode(text).toString('base64'));

  test('in a file, whose name it gives', () => {
    const dir = mkdtempSync(join(tmpdir(), 'natswarm-text-'));
    const file = join(dir, 'token');
    try {
      writeFileSync(file, encode('token'));
      expect(() => readText(file)).toThrow(`${file} ${error}`);
      writeFileSync(file, 'token');
      expect(readText(file)).toBe('token');
    } finally {
      rmSync(dir, { recursive: true });
    }
  });

  test('in a recovery file, backup settings and a certificate', () => {
    expect(() => parseRecoveryFile(encode('{"natswarmRecovery":1}'))).toThrow(error);
    expect(() => resticSettings(secretText('RESTIC_PASSWORD=a'), '')).toThrow(error);
    expect(readCertificate('a.example', secretText('-----BEGIN'), 0)).toMatchObject({
      error: expect.stringContaining(error),
    });
  });

  test('in the secret of an alert target, and of users', () => {
    const shop = new Shop();
    const Data = encode('https://ntfy.sh/ops').toString('base64');
    shop.world.send('secret.create', { spec: { Name: 'wide', Data } });
    shop.submit([service('web', 'web:1')]);
    expect(() => shop.world.send('alert.add', { id: 'ops', secret: 'wide' })).toThrow(error);
    expect(usersOf(shop.store, shop.service('web').spec, 'wide')).toEqual({
      error: `secret wide ${error}`,
    });
  });
});
