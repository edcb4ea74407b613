import { expect, test } from '@jest/globals';
import type { TLSSocket } from 'node:tls';
import { memberReader } from '../../../../storage/images/member.ts';
import { readCertificate } from '../../../../pki/mod.ts';
import { identity, newCluster } from './members.ts';

function connected() {
  const { cert, key, ca } = identity('n1').tls();
  const peer = readCertificate(identity('n2').tls().cert);
  const state = { now: Date.now(), reads: 0, texts: { node: cert, key, root: ca } };
  const memberOf = memberReader({ certificate: (kind) => state.texts[kind] }, () => state.now);
  const getPeerCertificate = () => {
    state.reads += 1;
    return { raw: peer.x509.raw };
  };
  const connection = { getPeerCertificate } as unknown as TLSSocket;
  return { state, peer, member: () => memberOf(connection) };
}

test("many requests verify a connection's certificate once", () => {
  const { state, member } = connected();
  expect(new Set(Array.from({ length: 1_000 }, member))).toEqual(new Set(['n2']));
  expect(state.reads).toBe(1);
});

test('an open connection is refused five seconds after its root was replaced', () => {
  const { state, member } = connected();
  expect(member()).toBe('n2');
  state.texts.root = newCluster().rootCertPem;
  state.now += 5_001;
  expect(member()).toBeUndefined();
});

test('an open connection is refused as soon as its certificate has expired', () => {
  const { state, peer, member } = connected();
  state.now = peer.notAfterMs;
  expect(member()).toBe('n2');
  state.now += 1;
  expect(member()).toBeUndefined();
});
