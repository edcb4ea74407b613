import { expect, test } from '@jest/globals';
import { probeAskFrom } from '../../../../bus/probe-bodies.ts';
import { socketsReportFrom } from '../../../../bus/proxy-bodies.ts';
import type { Service, Task } from '../../../../domain/model/objects.ts';
import type { PortResponse } from '../../../../domain/model/sockets.ts';
import { servedBy, silenceOf } from '../../../../domain/proxy/responses.ts';
import { sitesOf } from '../../../../domain/proxy/sites.ts';
import { domainsOf } from '../../../../domain/proxy/status.ts';
import { socketsChanged } from '../../../../domain/proxy/socket-reports.ts';
import { proxyTasks } from '../../../../domain/proxy/checks.ts';
import { isWanted } from '../../../../domain/task-state.ts';
import { proxyServiceOf } from '../../../../domain/store/lookups.ts';
import { replicas, type World } from '../orchestrate/world.ts';
import { certify, describeNode, listen, publish, serve, withProxy } from './world.ts';

type Response = Omit<PortResponse, 'port'>;
const newest = (world: World): Task => world.tasks('web').at(-1) as Task;
const respond = (world: World, response?: Response) =>
  listen(world, newest(world), {
    open: [80],
    responses: response ? [{ port: 80, ...response }] : [],
  });

function running(...responses: readonly Response[]): World {
  const world = withProxy();
  publish(world, 'web', { host: 'a.example', path: '/app' }, replicas(1));
  world.run(1_000);
  serve(world, 'web');
  serve(world, proxyServiceOf(world.store)?.id ?? '');
  for (const response of responses) respond(world, response);
  return world;
}

function crashProxy(world: World): void {
  const { id, status } = proxyTasks(world.store).find(({ desired }) => isWanted(desired)) as Task;
  const fields = {
    status: { ...status, state: 'failed', at: world.now },
    isServing: false,
  } as const;
  world.apply([{ op: 'patch', kind: 'task', id, fields }]);
}

function addNewVersion(world: World): void {
  const { sockets: _, ...old } = newest(world);
  const status = { ...old.status, state: 'starting' } as const;
  world.apply([
    {
      op: 'put',
      kind: 'task',
      object: {
        ...old,
        id: 'update',
        slot: 2,
        status,
        byUpdate: true,
        specVersion: old.specVersion + 1,
      },
    },
  ]);
}

test.each<[Response | undefined, boolean]>([
  [undefined, true],
  [{ state: 'awaited' }, true],
  [{ state: 'overdue', isServerUp: true }, true],
  [{ state: 'given' }, false],
  [{ state: 'unknown' }, true],
])('after a version that responds, a new task with %j waits: %s', (response, mustWait) => {
  const world = running({ state: 'given' });
  addNewVersion(world);
  const probes = [{ port: 80, scheme: 'http', host: 'a.example', path: '/app' }];
  expect(respond(world, response)).toEqual({ isReady: true, mustWait, probes });
  expect(sitesOf(world.store)[0]?.routes[0]?.backends).toHaveLength(mustWait ? 1 : 2);
});

test.each<[string, (world: World) => unknown]>([
  ['disabled', (world) => world.send('proxy.disable', {})],
  ['of an earlier version', (world) => describeNode(world, 'n1', 23)],
])(
  'while the proxy is %s, an update does not wait for a task that only a proxy could ask',
  (_, change) => {
    const world = running({ state: 'given' });
    change(world);
    world.run(1_000);
    addNewVersion(world);
    expect(respond(world, { state: 'unknown' }).mustWait).toBe(false);
    // it may ignore other senders
    expect(respond(world, { state: 'awaited' }).mustWait).toBe(false);
  },
);

test.each(['awaited', 'overdue'] as const)(
  'while the proxy is disabled, a task that is %s neither holds nor fails its release',
  (state) => {
    const world = running({ state: 'given' }, { state });
    world.send('proxy.disable', {});
    world.run(1_000);
    const [route] = domainsOf(world.store, world.now)[0]?.Routes ?? [];
    expect([route?.Service, route?.Waiting, route?.Error]).toEqual(['web', undefined, undefined]);
  },
);

test.each<[string, (world: World) => unknown]>([
  ['is disabled', (world) => world.send('proxy.disable', {})],
  ['has crashed', crashProxy],
])('a task that is held back stays so when the proxy %s', (_, change) => {
  const world = running({ state: 'given' });
  addNewVersion(world);
  expect(respond(world, { state: 'awaited' }).mustWait).toBe(true);
  change(world);
  expect(respond(world, { state: 'awaited' }).mustWait).toBe(true);
  expect(respond(world, { state: 'given' }).mustWait).toBe(false);
});

test.each([
  [1, true],
  [3, false],
])('after %i crashes of the proxy, a new task waits for its return: %s', (crashes, mustWait) => {
  const world = running({ state: 'given' });
  for (let i = 0; i < crashes; i++) {
    crashProxy(world);
    world.run(2_000);
  }
  addNewVersion(world);
  expect(respond(world, { state: 'awaited' }).mustWait).toBe(mustWait);
});

test.each([
  ['given', true],
  ['overdue', false],
] as const)(
  'a silent task waits for the result of its predecessor, and after %s it waits: %s',
  (state, mustWait) => {
    const world = running({ state: 'awaited', isServerUp: true });
    const old = newest(world);
    addNewVersion(world);
    expect(respond(world, { state: 'awaited' }).mustWait).toBe(true);
    expect(sitesOf(world.store)[0]?.routes[0]?.backends).toHaveLength(1);
    listen(world, old, { open: [80], responses: [{ port: 80, state }] });
    expect(respond(world, { state: 'awaited' }).mustWait).toBe(mustWait);
  },
);

test('an update of a server that ignores requests by design waits for ten seconds at most', () => {
  const world = running({ state: 'awaited', isServerUp: true });
  addNewVersion(world);
  const task = newest(world);
  const mustWaitAfter = (ms: number) =>
    socketsChanged(
      world.store,
      task.nodeId,
      task.id,
      { open: [80], unreachable: [], exposed: [], responses: [{ port: 80, state: 'awaited' }] },
      task.meta.createdAt + ms,
    ).result.mustWait;
  expect([9_999, 10_000].map(mustWaitAfter)).toEqual([true, false]);
});

test('an update waits for a proxy that is starting', () => {
  const world = running({ state: 'given' });
  world.send('proxy.disable', {});
  world.send('proxy.enable', {});
  world.run(1_000);
  addNewVersion(world);
  expect(respond(world, { state: 'unknown' }).mustWait).toBe(true);
});

test('a silent task that the proxy cannot reach is reported as unreachable', () => {
  const world = running({ state: 'overdue' });
  certify(world, 'a.example');
  const proxy = world.tasks(proxyServiceOf(world.store)?.id ?? '')[0] as Task;
  const digest = sitesOf(world.store)[0]?.digest ?? 0;
  const checks = { [proxy.id]: { digest, path: '/app', error: 'cannot reach web' } };
  world.apply([{ op: 'patch', kind: 'domain', id: 'a.example', fields: { checks } }]);
  expect(domainsOf(world.store, world.now)[0]?.Error).toContain('cannot reach web');
});

test.each<[Response['state'], string]>([
  ['given', 'ok'],
  ['unknown', 'unchecked'],
  ['awaited', 'pending'],
  ['overdue', 'error'],
])('beside a replica that responds, one that is %s makes the site %s', (state, status) => {
  const world = running({ state: 'given' });
  world.apply([{ op: 'put', kind: 'task', object: { ...newest(world), id: 'z', slot: 2 } }]);
  respond(world, { state });
  certify(world, 'a.example');
  const proxy = world.tasks(proxyServiceOf(world.store)?.id ?? '')[0] as Task;
  const checks = { [proxy.id]: { digest: sitesOf(world.store)[0]?.digest ?? 0 } };
  world.apply([{ op: 'patch', kind: 'domain', id: 'a.example', fields: { checks } }]);
  expect(domainsOf(world.store, world.now)[0]?.Status).toBe(status);
});

test('a site is not ok while its task has responded neither to its node nor to a proxy', () => {
  const world = running({ state: 'unknown' });
  const [route] = servedBy(world.store.service('web') as Service);
  expect(route && silenceOf(route, newest(world))).toBe('ignored');
});

test('a probe whose host could add a header is refused', () => {
  const route = { scheme: 'http', host: 'a.example\r\nX: y', isMalformed: false };
  expect(probeAskFrom({ taskId: 't', url: 'http://10.0.0.1/', route })).toBeUndefined();
});

test('nothing waits for a node of an earlier version, nor after a version that has never responded', () => {
  const [old, mute] = [running({ state: 'given' }), running({ state: 'overdue' })];
  for (const world of [old, mute]) addNewVersion(world);
  expect(listen(old, newest(old), { open: [80] }).mustWait).toBe(false);
  expect(respond(mute, { state: 'awaited' }).mustWait).toBe(false);
});

test.each<[readonly Response[], object]>([
  [[{ state: 'awaited' }], { Waiting: expect.stringContaining('HEAD /app') }],
  [[{ state: 'overdue' }], { Error: expect.stringContaining('HEAD /app'), MayPass: true }],
  [
    [{ state: 'given' }, { state: 'overdue', isServerUp: true }],
    { Error: expect.any(String), MayPass: true },
  ],
  [[{ state: 'overdue', isServerUp: true }], {}],
  [[{ state: 'overdue' }, { state: 'given' }], {}],
])('a running task with %j gives its route %j, and keeps its requests', (responses, fields) => {
  const world = running(...responses);
  const { Waiting, Error: error, MayPass } = domainsOf(world.store, world.now)[0]?.Routes[0] ?? {};
  expect({ Waiting, Error: error, MayPass }).toEqual(fields);
  expect(sitesOf(world.store)[0]?.routes[0]?.backends).toHaveLength(1);
});

test.each([
  [[{ port: 0, state: 'given' }]],
  [[{ port: 80, state: 'x' }]],
  [Array(33).fill({ port: 80, state: 'given' })],
])('a report with invalid responses is refused (%#)', (responses) => {
  const sockets = { open: [], unreachable: [], exposed: [], responses };
  expect(socketsReportFrom({ taskId: 't', sockets })).toBeUndefined();
});
