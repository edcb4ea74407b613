import { expect, test } from '@jest/globals';
import type { IncomingMessage } from 'node:http';
import type { JoinHandler } from '../../../../actors/node/manager/ports.ts';
import { routeJoinRequest } from '../../../../api/listeners/join-routes.ts';

const socket = { remoteAddress: '192.0.2.1', getPeerCertificate: () => ({}) };
const handler = {
  root: () => 'PEM',
  certificates: { admit: async (...asked: readonly unknown[]) => asked },
} as unknown as JoinHandler;
const send = async (route: string, body?: unknown): Promise<unknown> => {
  const [method, url] = route.split(' ');
  const req = { method, url, socket } as unknown as IncomingMessage;
  return routeJoinRequest(handler, req, () => Promise.resolve(body));
};

test('a field that an older node omits is empty', async () => {
  const ask = { token: 't', request: '', availability: '', addr: '', labels: {} };
  expect(await send('POST /v1/join', { token: 't', other: 1 })).toEqual([ask, '192.0.2.1']);
});

test.each([
  ['POST /v1/join', { request: 7 }, '"request" must be a string'],
  ['POST /v1/join', { labels: { rack: 7 } }, /node labels: the value of/],
  ['POST /v1/join', 't', 'the request must be an object'],
  ['POST /v1/renew', {}, 'a certificate of the cluster is needed'],
  ['POST /v1/manager', { addr: '192.0.2.1:2377' }, 'a certificate of the cluster is needed'],
  ['GET /v1/manager/checkpoint/7', undefined, 'a certificate of the cluster is needed'],
])('%s with %j is refused', async (route, body, why) => {
  await expect(send(route, body)).rejects.toThrow(why);
});

test('other paths are unknown', async () => {
  expect(await send('GET /v1/ca')).toEqual({ root: 'PEM' });
  for (const route of ['GET /v1/join', 'GET /v1/ca7', 'GET /v1/manager/checkpoint/x', 'x toString'])
    expect(await send(route)).toBeUndefined();
});
