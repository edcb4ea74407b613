import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { PassThrough } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { setImmediate } from 'node:timers/promises';
import { afterEach, expect, test } from '@jest/globals';
import { tunnelHandler } from '../../../../../actors/agent/tunnel-handler.ts';
import { openTunnel } from '../../../../../actors/manager/remote/tunnel.ts';
import { BusError } from '../../../../../bus/ports.ts';
import { byteStreamOf } from '../../../../../daemon/connect-here.ts';
import { limits } from '../../../../../domain/common/limits.ts';
import { systemClock } from '../../../../../lib/clock.ts';
import { VirtualClock } from '../../../../../simulation/virtual-clock.ts';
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
        : await new Promise((resolve) => handler.handle(structuredClone(body), resolve));
    if (lost !== undefined) throw new BusError('timeout', 'lost');
    return answer;
  };
  const publish = (_: string, body: unknown): void => handler.handle(body, () => undefined);
  const reach = { clock: systemClock, registry: new Registry(), bus: { request, publish } };
  return openTunnel({ ...reach, newId: () => 's1' }, 'n1');
}
const sha = (data: Buffer): string => createHash('sha256').update(data).digest('hex');

test('bytes come through in both directions, whatever gets lost, and so does the end of each', async () => {
  const port = await serve((socket) => socket.pipe(socket));
  const lost = ['question', 'answer', undefined, undefined, undefined] as const;
  const tunnel = await tunnelTo(port, (n) => lost[n % lost.length]);
  const sent = randomBytes(3 * limits.logResponseBytesMax + 7);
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

/** A node that echoes its input, on a virtual clock. Messages are dropped between the two times, and their requests time out. */
function echoWithOutage(fromMs: number, toMs: number) {
  const clock = new VirtualClock();
  const isCut = (): boolean => clock.now() >= fromMs && clock.now() < toMs;
  const handler = tunnelHandler({
    clock,
    registry: new Registry(),
    nodeId: 'n1',
    wallNow: () => 0,
    log: () => undefined,
    scope: new AbortController().signal,
    connect: () => Promise.resolve(byteStreamOf(new PassThrough() as unknown as Socket)),
  });
  const request = (_: string, body: unknown, timeoutMs: number): Promise<unknown> =>
    new Promise((resolve, reject) => {
      clock.setTimeout(() => reject(new BusError('timeout', 'lost')), timeoutMs);
      if (isCut()) return;
      handler.handle(body, (answer) => {
        if (!isCut()) resolve(answer);
      });
    });
  const publish = (_: string, body: unknown): void => {
    if (!isCut()) handler.handle(body, () => undefined);
  };
  const reach = { clock, registry: new Registry(), bus: { request, publish } };
  return {
    open: () => openTunnel({ ...reach, newId: () => 's1' }, 'n1'),
    async pass(ms: number): Promise<void> {
      const until = clock.now() + ms;
      do await setImmediate();
      while (clock.step(until));
    },
  };
}

test.each(['waits for output', 'does not read'])(
  'a tunnel whose client %s survives 20 s without the bus, whenever they begin',
  async (client) => {
    for (let fromMs = 900; fromMs < 20_000; fromMs += 1_000) {
      const node = echoWithOutage(fromMs, fromMs + 20_000);
      const tunnel = await node.open();
      const read = (): Promise<string> => buffer(tunnel.incoming).then(String, String);
      const reading = client === 'waits for output' ? read() : undefined;
      await node.pass(60_000);
      await tunnel.write(Buffer.from('rows'));
      await tunnel.end();
      expect(await (reading ?? read())).toBe('rows');
      tunnel.close();
    }
  },
);

test('a tunnel fails within 45 s if its node stops responding', async () => {
  const node = echoWithOutage(1, Number.POSITIVE_INFINITY);
  const failure = buffer((await node.open()).incoming).catch(String);
  await node.pass(45_000);
  expect(await failure).toContain('node n1 is not responding: lost');
});

test('a node that does not answer is given up', async () => {
  const node = echoWithOutage(0, Number.POSITIVE_INFINITY);
  const failure = node.open().catch(String);
  await node.pass(31_000);
  expect(await failure).toContain('node n1 is not responding: lost');
});
