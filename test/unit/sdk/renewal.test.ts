import { expect, test } from '@jest/globals';
import { generateKeys, privateKeyToPem } from '../../../pki/mod.ts';
import type { ClientLink } from '../../../sdk/link.ts';
import { type Grant, keepRenewed } from '../../../sdk/renewal.ts';

const key = privateKeyToPem(generateKeys().privateKey);

test('a program gets a new certificate when it comes back to a cluster with other roots, and none otherwise', async () => {
  let Roots = 'one';
  let known = 'one';
  let asked = 0;
  const taken: string[] = [];
  let comeBack = (): void => undefined;
  let close = (): void => undefined;
  let looked = (): void => undefined;
  const link = {
    onReconnect: (listener: () => void) => (comeBack = listener),
    onClose: (listener: () => void) => (close = listener),
    queueRequest: (operation: string, { request }: { readonly request?: string }) => {
      expect(operation).toBe('client.renew');
      asked += 1;
      const Certificate = request === undefined ? '' : `certificate ${asked}`;
      return Promise.resolve({ result: { Roots, Servers: [], Certificate }, index: 1 });
    },
  } as unknown as ClientLink;
  const look = (): Promise<void> => new Promise((resolve) => (looked = resolve));
  const first = look();
  const done = keepRenewed(link, {
    key: () => key,
    isDue: (roots) => {
      if (roots === known) looked();
      return roots !== known;
    },
    take: (grant: Grant) => {
      known = grant.Roots;
      taken.push(grant.Certificate);
      looked();
    },
  });
  await first;
  expect(taken).toEqual([]);
  Roots = 'one and two';
  const second = look();
  comeBack();
  await second;
  expect(taken).toEqual(['certificate 3']);
  close();
  await done;
});
