import { expect, test } from '@jest/globals';
import { readdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import type { LogTask } from '../../../cmd/logs/catalog.ts';
import { jsonFormat, textFormat } from '../../../cmd/logs/output.ts';
import { Spool } from '../../../cmd/logs/spool.ts';
import { lineTimeAt, type TaskLine } from '../../../domain/monitoring/logs/merge.ts';

const task: LogTask = {
  ID: 'abcdefghijklmnopqrstuvwxy',
  NodeID: 'n',
  ServiceID: 's',
  Slot: 2,
  CreatedAt: '',
  Status: { State: 'running' },
  service: 'shop_web',
  host: 'h1',
};
const line = (text: string): TaskLine => ({
  task: task.ID,
  time: lineTimeAt(1_500),
  stream: 'stderr',
  text,
});

test('a line names its time, task and host, and cannot control the terminal', () => {
  const hostile = '\u001b[31mred\u001b[0m\ta\rb\u001b]0;title\u0007\u009b';
  expect(textFormat([task])(line(hostile), task)).toBe(
    '1970-01-01T00:00:01.500Z shop_web.2.abcdefghijkl@h1 | red\ta\ufffdb\ufffd\n',
  );
  const json = jsonFormat(line(hostile), task);
  expect(json).toMatch(/^[ -~]+\n$/);
  expect(JSON.parse(json)).toEqual({
    time: '1970-01-01T00:00:01.500000000Z',
    service: 'shop_web',
    task: `shop_web.2.${task.ID}`,
    taskId: task.ID,
    host: 'h1',
    stream: 'stderr',
    text: hostile,
  });
});

test('logs that are stored at the same time return unchanged, from memory and from a file without a name', async () => {
  await using spool = new Spool(50_000);
  const logs = ['a', 'é', '😀'].map((word) =>
    Array.from({ length: 5 }, (_, batch) =>
      Array.from({ length: 300 }, (_, n) => line(`${word} ${batch} ${n}`)),
    ),
  );
  const stored = await Promise.all(logs.map((log) => spool.store(log)));
  expect(readdirSync(tmpdir()).filter((name) => name.startsWith('natswarm-spool-'))).toEqual([]);
  for (const [n, { count, lines }] of stored.entries())
    expect([count, (await Array.fromAsync(lines)).flat()]).toEqual([1_500, logs[n]?.flat()]);
});
