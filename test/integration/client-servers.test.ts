// Which managers a client remembers, and in which order it dials them.

import { afterAll, expect, test } from '@jest/globals';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'nats';
import { Credentials } from '../../sdk/credentials.ts';
import { connectionOptions } from '../../sdk/link.ts';

const dir = mkdtempSync(join(tmpdir(), 'natswarm-servers-'));
afterAll(() => rmSync(dir, { recursive: true }));
const write = (identity: object): void =>
  writeFileSync(join(dir, 'client.json'), JSON.stringify(identity));

test('a restarted program knows new managers and the user’s addresses, but no former managers', () => {
  write({ id: 'c', servers: ['tunnel:1', 'a:1'] });
  for (const managers of [
    ['a:1', 'b:1', 'c:1'],
    ['c:1', 'd:1'],
  ]) {
    new Credentials(dir).takeServers(managers);
    expect(new Credentials(dir).servers()).toEqual(['tunnel:1', ...managers]);
  }
});

test('the file of a task, or of another client, is left alone', () => {
  write({ id: 'c', servers: ['a:1'] });
  const former = new Credentials(dir);
  write({ id: 'task', servers: ['a:1'], renewedBy: 'node' });
  for (const credentials of [former, new Credentials(dir)]) credentials.takeServers(['b:1']);
  expect(new Credentials(dir).servers()).toEqual(['a:1']);
});

test('the manager that was lost is dialed last, although the pool is shuffled', async () => {
  const listeners = [1, 2, 3].map(() =>
    createServer((socket) => {
      socket.on('error', () => undefined).write('INFO {"version":"2.10.0","max_payload":1024}\r\n');
      socket.on('data', (data) => data.includes('PING') && socket.write('PONG\r\n'));
    }).listen(0, '127.0.0.1'),
  );
  await Promise.all(listeners.map((listener) => once(listener, 'listening')));
  const servers = listeners.map((one) => `127.0.0.1:${(one.address() as AddressInfo).port}`);
  const counts = new Set<number>();
  for (let round = 0; round < 10; round++) {
    const bus = await connect({
      ...connectionOptions('c'),
      servers,
      reconnectDelayHandler: () => 0,
    });
    const dialed = new Set([bus.getServer()]);
    for (let loss = 0; loss < 2; loss++) {
      bus.setServers(servers);
      const changes = bus.status();
      await bus.reconnect();
      for await (const { type } of changes) if (type === 'reconnect') break;
      dialed.add(bus.getServer());
    }
    counts.add(dialed.size);
    await bus.close();
  }
  for (const listener of listeners) listener.close();
  expect([...counts]).toEqual([3]);
});
