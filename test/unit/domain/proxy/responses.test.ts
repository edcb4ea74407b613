import { expect, test } from '@jest/globals';
import { probeRequestFrom } from '../../../../bus/probe-bodies.ts';
import { socketsReportFrom } from '../../../../bus/proxy-bodies.ts';
import type { Service, Task } from '../../../../domain/model/objects.ts';
import type { PortResponse } from '../../../../domain/model/sockets.ts';
import { problems } from '../../../../domain/monitoring/problems/problems.ts';
import { checkHttpLabels } from '../../../../domain/spec/labels/http.ts';
import { sitesOf } from '../../../../domain/proxy/sites.ts';
import { domainsOf } from '../../../../domain/proxy/status.ts';
import { proxyTasks } from '../../../../domain/proxy/checks.ts';
import { isWanted } from '../../../../domain/common/task-state.ts';
import { proxyServiceOf } from '../../../../domain/store/lookups.ts';
import { replicas, type World } from '../orchestration/planners/world.ts';
import { certify, listen, publish, serve, withProxy } from './world.ts';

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

function setProbeLabel(world: World, probe: string): void {
  const { id, spec } = world.store.service('web') as Service;
  const Labels = { ...spec.Labels, 'natswarm.http.probe': probe };
  world.apply([{ op: 'patch', kind: 'service', id, fields: { spec: { ...spec, Labels } } }]);
}

function addNewVersion(world: World, id = 'update'): void {
  const { sockets: _, ...old } = world.tasks('web')[0] as Task;
  const status = { ...old.status, state: 'starting' } as const;
  world.apply([
    {
      op: 'put',
      kind: 'task',
      object: {
        ...old,
        id,
        slot: world.tasks('web').length + 1,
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
  [{ state: 'unconfirmed' }, true],
])('after a version that responds, a new task with %j waits: %s', (response, mustWait) => {
  const world = running({ state: 'given' });
  addNewVersion(world);
  const probes = [{ port: 80, scheme: 'http', host: 'a.example', path: '/app' }];
  expect(respond(world, response)).toEqual({ isReady: true, mustWait, probes });
  expect(sitesOf(world.store)[0]?.routes[0]?.backends).toHaveLength(mustWait ? 1 : 2);
});

test('while the proxy is disabled, an update does not wait for a task that only a proxy could ask', () => {
  const world = running({ state: 'given' });
  world.send('proxy.disable', {});
  world.run(1_000);
  addNewVersion(world);
  expect(respond(world, { state: 'unknown' }).mustWait).toBe(false);
  expect(respond(world, { state: 'unconfirmed' }).mustWait).toBe(false);
  // it may ignore other senders
  expect(respond(world, { state: 'awaited' }).mustWait).toBe(false);
});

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
  [
    'is lost',
    (world) =>
      world.apply(proxyTasks(world.store).map(({ id }) => ({ op: 'delete', kind: 'task', id }))),
  ],
])('a task that is held back stays so when the proxy %s', (_, change) => {
  const world = running({ state: 'given' });
  addNewVersion(world);
  expect(respond(world, { state: 'awaited' }).mustWait).toBe(true);
  change(world);
  expect(respond(world, { state: 'awaited' }).mustWait).toBe(true);
  // the proxy's request may have been lost with it
  expect(respond(world, { state: 'unconfirmed' }).mustWait).toBe(true);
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

test('a task does not continue to wait for a proxy that has never started', () => {
  const world = running({ state: 'given' });
  crashProxy(world);
  addNewVersion(world);
  expect(respond(world, { state: 'unconfirmed' }).mustWait).toBe(true);
  world.now += 600_000;
  expect(respond(world, { state: 'unconfirmed' }).mustWait).toBe(false);
});

test('a new task waits for an old proxy that has just crashed, and has no successor yet', () => {
  const world = running({ state: 'given' });
  world.now += 3_600_000;
  addNewVersion(world);
  crashProxy(world);
  expect(respond(world, { state: 'awaited' }).mustWait).toBe(true);
});

const silent: Response = { state: 'awaited' };
const closed: Response = { state: 'unknown', isClosed: true };
const up: Response = { state: 'awaited', isServerUp: true };

test.each<[Response, boolean, Response]>([
  [{ state: 'awaited' }, true, silent],
  [{ state: 'unconfirmed' }, true, silent],
  // these may be servers for WebSockets only
  [{ state: 'awaited', isServerUp: true }, false, up],
  [{ state: 'overdue', isServerUp: true }, false, up],
  [{ state: 'awaited', isServerUp: true }, true, silent],
  [{ state: 'overdue', isServerUp: true }, true, silent],
  [{ state: 'overdue' }, false, silent],
  [{ state: 'unknown' }, true, silent],
])(
  'a silent task waits for ten seconds while a predecessor with %j is asked again, and then: %s, with %j',
  (response, mustWait, next) => {
    const world = running(response);
    const old = newest(world);
    const reportOld = () =>
      listen(world, old, { open: [80], responses: [{ port: 80, ...response }] });
    expect(reportOld().hasSuccessor).toBeUndefined();
    addNewVersion(world);
    expect(reportOld().hasSuccessor).toBe(true);
    world.now += 9_999;
    expect(respond(world, next).mustWait).toBe(true);
    expect(sitesOf(world.store)[0]?.routes[0]?.backends).toHaveLength(1);
    world.now += 1;
    expect(respond(world, next).mustWait).toBe(mustWait);
    // the other replicas do not wait again
    addNewVersion(world, 'update2');
    expect(respond(world, next).mustWait).toBe(mustWait);
  },
);

test('a silent task continues to wait if its predecessor responds when it is asked again', () => {
  const world = running({ state: 'overdue', isServerUp: true });
  const old = newest(world);
  addNewVersion(world);
  listen(world, old, { open: [80], responses: [{ port: 80, state: 'given' }] });
  world.now += 60_000;
  expect(respond(world, { state: 'awaited' }).mustWait).toBe(true);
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
  ['unknown', 'pending'],
  ['awaited', 'pending'],
  ['unconfirmed', 'pending'],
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

const backendsIn = (world: World) => sitesOf(world.store)[0]?.routes[0]?.backends;

test.each([silent, closed])('a task with %j gets the visitors if no other serves', (response) => {
  const world = running({ state: 'given' });
  const old = newest(world);
  const ofOld = backendsIn(world);
  addNewVersion(world);
  const addresses = (old.addresses ?? []).map((one) => ({ ...one, address: '10.9.9.9' }));
  world.apply([{ op: 'patch', kind: 'task', id: 'update', fields: { addresses } }]);
  expect(respond(world, response).mustWait).toBe(true);
  expect(newest(world).status.err).toContain('natswarm.http.probe');
  expect(backendsIn(world)).toEqual(ofOld);
  world.apply([{ op: 'delete', kind: 'task', id: old.id }]);
  expect(backendsIn(world)).toEqual(['10.9.9.9:80']);
  expect(respond(world, response).mustWait).toBe(false);
});

test('a task that closes probes is replaced at once by another, but not by a silent one', () => {
  const world = running({ state: 'given' }, closed);
  addNewVersion(world);
  expect(respond(world, closed).mustWait).toBe(false);
  expect(respond(world, silent).mustWait).toBe(true);
});

const siteProblems = ({ store: view, now }: World): readonly string[] =>
  problems({ view }, now).flatMap(({ kind, why }) => (kind === 'domain-failing' ? why : []));
const closingProblem = expect.stringMatching(/web .*HEAD \/app.*natswarm\.http\.probe/);

test.each<[string, (world: World) => unknown]>([
  ['it responds', (world) => respond(world, { state: 'given' })],
  ['its probe label is none', (world) => setProbeLabel(world, 'none')],
])('a route whose new version closes the probe is a problem until %s', (_, remedy) => {
  const world = running({ state: 'given' });
  const { id } = newest(world);
  addNewVersion(world);
  respond(world, closed);
  // The old task still gets all visitors.
  expect(siteProblems(world)).toEqual([]);
  world.apply([{ op: 'delete', kind: 'task', id }]);
  expect(siteProblems(world)).toEqual([closingProblem]);
  remedy(world);
  expect(siteProblems(world)).toEqual([]);
});

test('a route that closes the probe is no problem if it has never responded', () => {
  expect(siteProblems(running(silent, closed))).toEqual([]);
});

test('a route that begins to close the path in its probe label is a problem', () => {
  const world = running();
  setProbeLabel(world, '/app/up');
  respond(world, { state: 'given' });
  respond(world, closed);
  expect(siteProblems(world)).toEqual([closingProblem]);
});

test.each<Response>([{ state: 'given' }, silent, closed])(
  'a replica that closes the probe beside one with %j is one problem',
  (other) => {
    const world = running({ state: 'given' }, other);
    world.apply([{ op: 'put', kind: 'task', object: { ...newest(world), id: 'z', slot: 2 } }]);
    respond(world, closed);
    expect(siteProblems(world)).toEqual([closingProblem]);
  },
);

test('the last replica of an update waits while the others respond', () => {
  const world = running({ state: 'given' });
  const { id } = newest(world);
  addNewVersion(world);
  const { specVersion } = newest(world);
  world.apply([{ op: 'patch', kind: 'task', id, fields: { specVersion } }]);
  expect(respond(world, silent).mustWait).toBe(true);
});

test('a task has no error while its first probe is under way', () => {
  const world = running({ state: 'given' });
  addNewVersion(world);
  listen(world, newest(world), { open: [], responses: [] });
  expect(respond(world, { state: 'awaited', isNew: true }).mustWait).toBe(true);
  expect(newest(world).status.err).toBeUndefined();
});

test.each([
  ['/up/', { mustWait: true, probes: [{ path: '/up/' }] }],
  ['none', { mustWait: false, probes: [] }],
])('with the probe label %s, a silent successor gets %j', (probe, verdict) => {
  const world = running({ state: 'given' });
  setProbeLabel(world, probe);
  addNewVersion(world);
  expect(respond(world, silent)).toMatchObject(verdict);
});

test.each(['', 'up', '/a b', '/\r\nX: y', '@other/', '/../a', `/${'a'.repeat(200)}`])(
  'the probe label %j is refused',
  (probe) => {
    const labels = { 'natswarm.http.host': 'a.example', 'natswarm.http.probe': probe };
    expect(() => checkHttpLabels(labels)).toThrow('natswarm.http.probe must be none, or a path');
  },
);

test('a probe whose host could add a header is refused', () => {
  const route = { scheme: 'http', host: 'a.example\r\nX: y', isMalformed: false };
  expect(probeRequestFrom({ taskId: 't', url: 'http://10.0.0.1/', route })).toBeUndefined();
});

test('nothing waits for a task whose responses are not reported, nor after a version that has never responded', () => {
  const [old, mute] = [running({ state: 'given' }), running({ state: 'overdue' })];
  for (const world of [old, mute]) addNewVersion(world);
  expect(listen(old, newest(old), { open: [80] }).mustWait).toBe(false);
  mute.now += 10_000;
  expect(respond(mute, { state: 'awaited' }).mustWait).toBe(false);
});

test.each<[readonly Response[], object]>([
  [[{ state: 'awaited' }], { Waiting: expect.stringContaining('HEAD /app over http') }],
  [[{ state: 'awaited', isNew: true }], { Waiting: 'web is starting' }],
  [[{ state: 'given' }, closed], {}],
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
  [[{ port: 80, state: 'unknown', isClosed: 'x' }]],
  [Array(33).fill({ port: 80, state: 'given' })],
])('a report with invalid responses is refused (%#)', (responses) => {
  const sockets = { open: [], unreachable: [], exposed: [], responses };
  expect(socketsReportFrom({ taskId: 't', sockets })).toBeUndefined();
});
