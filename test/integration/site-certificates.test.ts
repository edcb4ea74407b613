import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from '@jest/globals';
import { readSiteCertificate } from '../../pki/site-certificate.ts';
import { selfSigned } from '../support/pebble.ts';
import { projectRoot } from '../support/project-files.ts';

const dir = mkdtempSync(join(tmpdir(), 'natswarm-site-'));
afterAll(() => rmSync(dir, { recursive: true }));

test('a user’s certificate is validated, and only its PEM blocks are kept', async () => {
  const [own, other] = [
    await selfSigned(dir, 'own', 'DNS:*.example.org'),
    await selfSigned(dir, 'other', 'DNS:other.example'),
  ];
  const read = (pem: string, now = Date.now()) => readSiteCertificate('a.example.org', pem, now);
  const saved = `\ufeff{{ env "HOME" }}\n${other.cert}${own.key}${own.cert}`.replaceAll(
    '\n',
    '\r\n',
  );
  expect(read(saved)).toMatchObject({
    certificate: {
      chainPem: own.cert + other.cert,
      keyPem: own.key,
      names: ['*.example.org', 'own'],
    },
  });
  expect([
    read(own.cert),
    read(own.cert + other.key),
    read(other.cert + other.key),
    read(saved, 0),
    read(saved, 2 * Date.now()),
    read(saved.repeat(50)),
  ]).toEqual(
    [
      'private key in PEM',
      'no certificate matches',
      'not valid for a.example.org',
      'only valid from',
      'only valid from',
      'larger than',
    ].map((text) => ({ error: expect.stringContaining(text) })),
  );
});

test.each([
  ['pki-adapters-acme', 'newNonce'],
  ['daemon-proxy-proxy-host', 'serversTransports'],
])('the daemon loads %s only on demand', (part, word) => {
  const has = (name: string): boolean =>
    readFileSync(join(projectRoot, `dist/cmd/part-${name}.js`), 'utf8').includes(word);
  expect([has(part), has('daemon-program')]).toEqual([true, false]);
});
