import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, jest, test } from '@jest/globals';
import { socketHost } from '../../../client/daemon-request.ts';
import { failureReport } from '../../../compose/submit/failure.ts';
import { StackApi } from '../../../compose/stack-api.ts';
import { userMessage } from '../../../client/user-message.ts';
import { lookupProgress } from '../../../compose/submit/stack-deploy.ts';
import { parseJson } from '../../../lib/parse-json.ts';
import { frame } from '../../../domain/monitoring/logs/frames.ts';

test.each([
  ['web: rpc error: code = NotFound desc = not found', 'web: not found'],
  ["ENOENT: no such file or directory, open '/a'", '/a: no such file or directory'],
  ["file /a: EACCES: permission denied, open '/a'", 'file /a: permission denied'],
  ['spawn docker ENOENT', 'docker: command not found'],
])('%s', (raw, shown) => {
  expect(userMessage(new Error(raw))).toBe(shown);
});

test.each([
  ['{\n "a": 1,\n}', '"}" in JSON at line 3, column 1'],
  ['{"a": [true, -1.5e3, "\\u00e4"],\n "b": yes}', '"y" in JSON at line 2, column 7'],
  ['{} x', '"x" in JSON at line 1, column 4'],
  ['{"a', 'end of input in JSON at line 1, column 4'],
])('invalid JSON %j', (text, message) => {
  expect(() => parseJson(text)).toThrow(message);
});

test('a slow registry lookup reports progress', () => {
  jest.useFakeTimers();
  const lines: string[] = [];
  lookupProgress((line) => lines.push(line));
  jest.advanceTimersByTime(5_000);
  jest.useRealTimers();
  expect(lines).toEqual(['Resolving image digests\n', expect.stringContaining('after 5 s')]);
});

test('a failed deploy blames the dependency and shows its logs in order', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'natswarm-logs-'));
  const log = Buffer.concat(
    [
      ['2026-01-02', 'no password'],
      ['2026-01-01', 'starting'],
    ].map(([day, text]) =>
      frame(2, Buffer.from(`${day}T00:00:00Z com.docker.swarm.task.id=own ${text}\n`)),
    ),
  );
  const UpdateStatus = { StartedAt: '2026-01-01T00:00:00Z' };
  const services = ['app', 'db', 'cache'].map((Name) => {
    const Labels = Name === 'app' ? { 'natswarm.start-after': 'db' } : {};
    return { ID: Name, UpdateStatus, Spec: { Name, Labels, TaskTemplate: { ContainerSpec: {} } } };
  });
  const task = (ID: string, ServiceID: string, year: number, State: string) => ({
    ID,
    ServiceID,
    NodeID: 'n1',
    CreatedAt: `${year}-01-01T00:00:00Z`,
    Status: { State },
  });
  // of the previous release, of this one, and of the service's own rollback
  const tasks = [
    task('earlier', 'db', 2025, 'failed'),
    task('own', 'db', 2026, 'failed'),
    task('restored', 'db', 2027, 'running'),
    task('unreachable', 'cache', 2026, 'starting'),
  ];
  const server = createServer(({ url = '' }, response) => {
    response.statusCode = url.startsWith('/tasks/unreachable') ? 500 : 200;
    const list = url.startsWith('/services') ? services : tasks;
    response.end(url.includes('/logs') ? log : JSON.stringify(list));
  });
  await once(server.listen(join(dir, 'sock')), 'listening');
  const report = await failureReport(
    new StackApi(socketHost(join(dir, 'sock')), 'shop'),
    'failed',
    [
      ['app', { state: 'waiting', text: '0/1 running (waiting for service db to run)' }],
      ['db', { state: 'waiting', text: '0/1 running' }],
      ['cache', { state: 'waiting', text: '0/1 running' }],
    ],
  );
  server.close();
  rmSync(dir, { recursive: true });
  expect(report).toMatch(/^db, cache failed:/);
  expect(report).toContain(
    'Last log lines of db:\n  starting\n  no password\nRun "docker service logs db"',
  );
});

test('a failed deploy blames the member that took the change, not those that waited for it', async () => {
  const names = ['db1', 'db2', 'db3'];
  const services = names.map((Name) => ({
    ID: Name,
    UpdateStatus: { StartedAt: '2026-01-01T00:00:00Z' },
    Spec: {
      Name,
      Labels: { 'natswarm.quorum': 'db' },
      Mode: { Replicated: {} },
      TaskTemplate: { ContainerSpec: {} },
    },
  }));
  const tasks = names.map((name) => ({
    ID: name,
    ServiceID: name,
    NodeID: 'n1',
    CreatedAt: name === 'db2' ? '2026-01-01T00:00:01Z' : '2025-01-01T00:00:00Z',
    Status: { State: name === 'db2' ? 'failed' : 'running' },
  }));
  const api = Object.assign(new StackApi(socketHost('/nonexistent'), 'shop'), {
    list: (kind: string) => Promise.resolve(kind === 'services' ? services : tasks),
    logs: ([id]: readonly string[]) => Promise.resolve([`log of ${id}`]),
  });
  const failed = names.map((name) => [name, { state: 'failed', text: 'paused' }] as const);
  const report = await failureReport(api, 'failed', failed);
  expect(report).toMatch(/^db2 failed:/);
  expect(report).toContain('log of db2\nRun "docker service logs db2"');
});

test('a failed update shows the logs of its failed pre-update job', async () => {
  const serviceOf = (name: string, Labels: object) => ({
    ID: name,
    Spec: { Name: `shop_${name}`, Labels, TaskTemplate: { ContainerSpec: {} } },
  });
  const services = [
    serviceOf('web', { 'natswarm.update.before': 'migrate' }),
    serviceOf('migrate', {}),
  ];
  const CreatedAt = '2026-01-01T00:00:00Z';
  const tasks = [
    { ID: 'run', ServiceID: 'migrate', NodeID: 'n1', CreatedAt, Status: { State: 'failed' } },
  ];
  const api = {
    host: socketHost('/unused'),
    stack: 'shop',
    list: async <T>(noun: string) => (noun === 'services' ? services : tasks) as T[],
    logs: async (ids: readonly string[]) => ids.map((id) => `${id}: no such table`),
  };
  expect(
    await failureReport(api, 'failed', [['shop_web', { state: 'failed', text: 'paused' }]]),
  ).toMatch(
    /^shop_web failed:[^]*Last log lines of shop_migrate:\n {2}run: no such table\nRun "docker service logs shop_migrate"/,
  );
});
