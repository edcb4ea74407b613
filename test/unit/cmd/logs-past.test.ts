import { once } from 'node:events';
import { mkdtempDisposableSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, jest, test } from '@jest/globals';
import { socketHost } from '../../../client/daemon-request.ts';
import { Client } from '../../../client/client.ts';
import type { LogTask } from '../../../cmd/logs/catalog.ts';
import { PastLines } from '../../../cmd/logs/past.ts';
import { LogSource } from '../../../cmd/logs/source.ts';

const ago = (seconds: number): Date => new Date(Date.now() - seconds * 1_000);

const task = (ID: string, State: string, seconds: number): LogTask => ({
  ID,
  NodeID: 'n',
  ServiceID: 's',
  CreatedAt: ago(7_200).toISOString(),
  Status: { State, Timestamp: ago(seconds).toISOString(), ContainerStatus: { ContainerID: 'c' } },
  service: 'web',
  host: 'h1',
});

test('--since opens only logs that may have lines, and warns only of deleted tasks that ran in the period', async () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), 'natswarm-past-'));
  const socket = join(dir.path, 'socket');
  const opened: string[] = [];
  await using server = createServer(({ url = '' }, res) => {
    opened.push(url.split('/').at(-2) ?? '');
    res.writeHead(404, { Connection: 'close' }).end('{"message":"task not found"}');
  });
  await once(server.listen(socket), 'listening');
  const tasks = [
    task('old', 'failed', 3_600),
    task('recent', 'failed', 30),
    task('within', 'complete', 5),
    task('orphaned', 'orphaned', 3_600),
    task('running', 'running', 3_600),
  ];
  const source = new LogSource(new Client(socketHost(socket)), ago(10), undefined);
  using stderr = jest.spyOn(process.stderr, 'write').mockReturnValue(true);
  const options = { source, tasks, tail: Number.POSITIVE_INFINITY, streamsMax: 2, seen: undefined };
  await Array.fromAsync(new PastLines(options));
  expect(opened.toSorted()).toEqual(['orphaned', 'recent', 'running', 'within']);
  const warned = stderr.mock.calls.map(([text]) => /task (\w+)/.exec(String(text))?.[1] ?? '');
  expect(warned.toSorted()).toEqual(['orphaned', 'running', 'within']);
});
