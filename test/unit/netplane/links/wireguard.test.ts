import { expect, test } from '@jest/globals';
import { keysOf } from '../../../../netplane/links/wireguard.ts';

const base64 = (hex: string): string => Buffer.from(hex, 'hex').toString('base64');

test('a private key is clamped, and keeps its public key (RFC 7748, 6.1)', () => {
  expect(
    keysOf(base64('77076d0a7318a57d3c16c17251b26645df4c2f87ebc0992ab177fba51db92c2a')),
  ).toEqual({
    privateKey: base64('70076d0a7318a57d3c16c17251b26645df4c2f87ebc0992ab177fba51db92c6a'),
    publicKey: base64('8520f0098930a754748b7ddcb43ef75a0dbf3a0d26381af4eba4a98eaa9b4e6a'),
  });
});
