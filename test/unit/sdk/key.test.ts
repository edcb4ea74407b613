import { expect, test } from '@jest/globals';
import { generateKeys, privateKeyToPem, readRequest } from '../../../pki/mod.ts';
import { signingRequestFor } from '../../../sdk/key.ts';

test('managers read the requests that programs make for their keys', async () => {
  // numbers of a signature begin with zeros now and then
  for (let n = 0; n < 300; n++) {
    const { privateKey, publicKey } = generateKeys();
    const read = readRequest(await signingRequestFor(privateKeyToPem(privateKey)));
    expect(read.equals(publicKey)).toBe(true);
  }
});
