import type { JoinBody } from '../../actors/node/membership/certificate/issued.ts';
import type { JoinAttempt } from '../../actors/node/membership/join/joining.ts';
import type { Joined } from '../../actors/node/ports.ts';
import type { JoinRequest } from '../../domain/managers/membership/requests.ts';
import { createRequest, generateKeys, privateKeyToPem } from '../../pki/mod.ts';
import { joinThrough, tokenFrom } from './join-cluster.ts';

/** Generates a key, and returns a function that joins through one manager. Throws Docker's error for a malformed token. */
export function joinAttempt(
  { joinToken, availability }: JoinRequest,
  addr: string,
  { labels, featureLevel }: Pick<JoinBody, 'labels' | 'featureLevel'>,
): JoinAttempt<Joined> {
  const token = tokenFrom(joinToken);
  const { privateKey } = generateKeys();
  const key = privateKeyToPem(privateKey);
  const request = createRequest(privateKey);
  const body = { token: joinToken, request, availability, labels, addr, featureLevel };
  return async (manager, scope) => ({ grant: await joinThrough(manager, token, body, scope), key });
}
