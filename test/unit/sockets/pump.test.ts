import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import type { AddressInfo, Socket } from 'node:net';
import { Writable } from 'node:stream';
import { createServer } from 'node:tls';
import { expect, test } from '@jest/globals';
import { batchingPump } from '../../../sockets/pump.ts';
import { dialPeer } from '../../../storage/images/member.ts';
import { identity } from '../storage/images/members.ts';

test('TLS records reach a slow reader intact, and the backlog has a bound', async () => {
  const sent = randomBytes(16 * 2 ** 20);
  const server = createServer(identity('source').tls(), (socket) => socket.end(sent));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const received: Buffer[] = [];
  let backlog = 0;
  const to = new Writable({
    write(data: Buffer, _, done): void {
      setTimeout(() => {
        backlog = Math.max(backlog, to.writableLength);
        received.push(Buffer.from(data));
        done();
      }, 5);
    },
  });
  const relay = batchingPump(() => from, to as Socket);
  const { tls, memberOf } = identity('target');
  const { port } = server.address() as AddressInfo;
  const from: Socket = dialPeer(
    { addr: '127.0.0.1', port, nodeId: 'source' },
    tls(),
    memberOf,
    relay,
  );
  await once(from.resume(), 'close').finally(() => server.close());
  relay.flush();
  await once(to.end(), 'finish');
  expect(Buffer.concat(received).equals(sent)).toBe(true);
  expect(backlog).toBeLessThan(2 * 2 ** 20);
});
