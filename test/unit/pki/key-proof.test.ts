import { expect, test } from '@jest/globals';
import { generateKeyPairSync, type KeyObject, sign, verify } from 'node:crypto';
import { generateKeys, privateKeyFromPem, privateKeyToPem, provesKey } from '../../../pki/mod.ts';

test('a signature of the nonce shows that somebody has the key of a certificate', () => {
  const { publicKey, privateKey } = generateKeys();
  const signed = (text: string, key: KeyObject = privateKey, dsaEncoding = 'ieee-p1363' as const) =>
    sign('sha256', Buffer.from(text), { key, dsaEncoding }).toString('base64url');
  const right = signed('natswarm-bus:abc');
  expect(provesKey(publicKey, 'abc', right)).toBe(true);
  expect(provesKey(publicKey, 'abd', right)).toBe(false);
  expect(provesKey(publicKey, 'abc', signed('abc'))).toBe(false);
  const other = generateKeys().privateKey;
  expect(provesKey(publicKey, 'abc', signed('natswarm-bus:abc', other))).toBe(false);
  expect(provesKey(publicKey, '', signed('natswarm-bus:'))).toBe(false);
  expect(provesKey(publicKey, 'abc', '')).toBe(false);
  const rsa = generateKeyPairSync('rsa', { modulusLength: 2048 });
  expect(provesKey(rsa.publicKey, 'abc', right)).toBe(false);
});

test('each of many new keys signs for its public key after it was stored', () => {
  // one in 256 has a scalar that begins with a zero byte
  for (let n = 0; n < 1_000; n++) {
    const { publicKey, privateKey } = generateKeys();
    const key = privateKeyFromPem(privateKeyToPem(privateKey));
    const data = Buffer.from('data');
    expect(verify('sha256', data, publicKey, sign('sha256', data, key))).toBe(true);
  }
});
