import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { afterEach, expect, test } from '@jest/globals';
import { tunnelHandler } from '../../../../../actors/agent/tunnel-handler.ts';
import { openTunnel } from '../../../../../actors/manager/remote/tunnel.ts';
import { BusError } from '../../../../../bus/ports.ts';
import { byteStreamOf } from '../../../../../daemon/connect-here.ts';
import { limits } from '../../../../../domain/limits.ts';
import { systemClock } from '../../../../../lib/clock.ts';
import { Registry } from '../../../../../supervisors/registry.ts';

const end = new AbortController();
const servers: Server[] = [];
afterEach(() => {
  for (const server of servers.splice(0)) server.close();
});

/** A server on loopback that does this with each connection. */
async function serve(use: (socket: Socket) => void): Promise<number> {
  const server = createServer({ allowHalfOpen: true }, use).listen(0, '127.0.0.1');
  servers.push(server);
  await once(server, 'listening');
  return (server.address() as AddressInfo).port;
}

/** Tunnels to a server on loopback. @param isLost whether the n-th question, or its answer, gets lost */
function tunnelTo(port: number, isLost: (n: number) => 'question' | 'answer' | undefined) {
  const common = { clock: systemClock, registry: new Registry() };
  const handler = tunnelHandler({
    ...common,
    nodeId: 'n1',
    wallNow: () => 0,
    log: () => undefined,
    scope: end.signal,
    connect: async () => {
      const socket = connect({ port, host: '127.0.0.1', allowHalfOpen: true });
      await once(socket, 'connect');
      return byteStreamOf(socket);
    },
  });
  let count = 0;
  const request = async (_: string, body: unknown): Promise<unknown> => {
    count += 1;
    const lost = isLost(count);
    const answer =
      lost === 'question'
        ? undefined
        : await new Promise((resolve) => handler.answer(structuredClone(body), resolve));
    if (lost !== undefined) throw new BusError('timeout', 'lost');
    return answer;
  };
  const publish = (_: string, body: unknown): void => handler.answer(body, () => undefined);
  const reach = { clock: systemClock, registry: new Registry(), bus: { request, publish } };
  return openTunnel({ ...reach, newId: () => 's1' }, 'n1');
}
const sha = (data: Buffer): string => createHash('sha256').update(data).digest('hex');

test('bytes come through in both directions, whatever gets lost, and so does the end of each', async () => {
  const port = await serve((socket) => socket.pipe(socket));
  const lost = ['question', 'answer', undefined, undefined, undefined] as const;
  const tunnel = await tunnelTo(port, (n) => lost[n % lost.length]);
  const sent = randomBytes(3 * limits.logAnswerBytesMax + 7);
  const written = tunnel.write(sent).then(() => tunnel.end());
  expect(sha(await buffer(tunnel.incoming))).toBe(sha(sent));
  await written;
  tunnel.close();
});

test('the end of what is read leaves the other direction open', async () => {
  let heard: Promise<Buffer> | undefined;
  const port = await serve((socket) => {
    heard = buffer(socket.iterator({ destroyOnReturn: false }));
    socket.end('first');
  });
  const tunnel = await tunnelTo(port, () => undefined);
  expect((await buffer(tunnel.incoming)).toString()).toBe('first');
  await tunnel.write(Buffer.from('second'));
  await tunnel.end();
  expect((await heard)?.toString()).toBe('second');
  tunnel.close();
});

test('a port at which nobody listens is refused with the reason', async () => {
  const port = await serve(() => undefined);
  const [server] = servers.splice(0);
  server?.close();
  await expect(tunnelTo(port, () => undefined)).rejects.toThrow('ECONNREFUSED');
});

test('a node that does not answer is given up', async () => {
  const unreachable = tunnelTo(0, () => 'question');
  await expect(unreachable).rejects.toThrow('node n1 is not responding: lost');
});
