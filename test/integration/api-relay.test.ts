// Connections that reach the API over TCP: their commands name the sender.

import { connect } from 'node:net';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { listenTcp } from '../../api/listeners/listen-tcp.ts';
import { ask, FakeSwarm, type Front, startFront } from '../support/api.ts';
import { freePort } from '../support/free-port.ts';

let swarm: FakeSwarm;
let front: Front;
let relay: string;
beforeEach(async () => {
  swarm = new FakeSwarm();
  front = await startFront(swarm);
  relay = join(front.dir, 'relay.sock');
  await front.api.listenRelay(relay);
});
afterEach(() => front.stop());

const body = JSON.stringify({ Name: 'key', Data: 'aHVzaA==' });

test('a command over TCP names the address, and one over the socket does not', async () => {
  const port = await freePort();
  const log = (): void => undefined;
  const hangUp = await listenTcp({
    host: '127.0.0.1',
    port,
    tls: undefined,
    socketPath: relay,
    log,
  });
  try {
    const headers = { 'content-type': 'application/json' };
    // twice on one connection, which is kept open
    for (const _ of [1, 2]) {
      const url = `http://127.0.0.1:${port}/secrets/create`;
      const answer = await fetch(url, { method: 'POST', headers, body });
      await answer.text();
    }
    await ask(front.socket, 'POST', '/secrets/create', JSON.parse(body));
  } finally {
    hangUp();
  }
  const senders = swarm.commands.map(({ body: given }) => (given as { readonly via?: string }).via);
  expect(senders).toEqual(['tcp 127.0.0.1', 'tcp 127.0.0.1', undefined]);
});

test('a connection that ends before it is confirmed, and a first line without end, leave nothing behind', async () => {
  connect({ path: relay })
    .on('error', () => undefined)
    .destroy();
  const endless = connect({ path: relay }).on('error', () => undefined);
  const closed = new Promise((resolve) => endless.once('close', resolve));
  endless.resume().write('x'.repeat(100_000));
  await closed;
  expect((await ask(front.socket, 'GET', '/_ping')).status).not.toBe(0);
  expect(swarm.commands).toEqual([]);
});
