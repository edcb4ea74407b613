import { expect, test } from '@jest/globals';
import { checksReportFrom } from '../../../../bus/proxy-bodies.ts';
import { limits } from '../../../../domain/common/limits.ts';
import type { Task } from '../../../../domain/model/objects.ts';
import type { Site, SiteCheck } from '../../../../domain/model/proxy.ts';
import { CheckSchedule, servingProxies, sitesChecked } from '../../../../domain/proxy/checks.ts';
import { sitesOf } from '../../../../domain/proxy/sites.ts';
import { domainsOf } from '../../../../domain/proxy/status.ts';
import { problems } from '../../../../domain/monitoring/problems/problems.ts';
import { proxyServiceOf } from '../../../../domain/store/lookups.ts';
import { range } from '../../../support/tier.ts';
import { replicas, type World } from '../orchestration/planners/world.ts';
import { certify, http, publish, serve, withProxy } from './world.ts';

const host = 'a.example';
const domainOf = (world: World) => domainsOf(world.store, world.now)[0];
const serveProxy = (world: World): void => serve(world, proxyServiceOf(world.store)?.id ?? '');

function site(): World {
  const world = withProxy();
  publish(world, 'web', { host }, replicas(1));
  world.run(1_000);
  certify(world, host);
  serve(world, 'web');
  serveProxy(world);
  return world;
}

function check(world: World, result: Partial<SiteCheck> = {}, by: Partial<Task> = {}): number {
  const { id, nodeId } = { ...(servingProxies(world.store)[0] as Task), ...by };
  const checked = { host, digest: sitesOf(world.store)[0]?.digest ?? 0, ...result };
  const changes = sitesChecked(world.store, nodeId, id, [checked, { ...checked, host: 'unknown' }]);
  world.apply(changes);
  return changes.length;
}

test('a site is ok only after its running proxy has checked it as it is now', () => {
  const world = site();
  expect(domainOf(world)).toMatchObject({ Status: 'pending', Pending: true });
  expect([check(world), check(world), domainOf(world)?.Status]).toEqual([1, 0, 'ok']);
  world.request('web', { Labels: http({ host, port: '81' }) });
  expect(domainOf(world)?.Status).toBe('pending');
  check(world, { error: 'cannot connect', path: '' });
  const Error = 'the proxy on n1 cannot connect';
  expect(domainOf(world)).toMatchObject({ Status: 'error', Error, Routes: [{ Error }] });
  expect(JSON.stringify(problems({ view: world.store } as never, world.now))).toContain(Error);
  check(world);
  world.lose('n1');
  world.run(10_000);
  expect(domainOf(world)?.Error).toContain('no proxy is running');
});

test('a wrong certificate is an error of the site, but no dead route', () => {
  const world = site();
  check(world, { error: 'serves another certificate' });
  expect(domainOf(world)?.Routes).toEqual([
    { Path: '/', Service: 'web', Port: 80, Status: 'error' },
  ]);
});

test.each([
  [host, 'error'],
  ['*.example', 'pending'],
  ['c.example', 'ok'],
])('after another domain gets a certificate for %s, the site is %s', (name, status) => {
  const world = site();
  check(world);
  publish(world, 'other', { host: 'b.example' });
  const names = ['b.example', name];
  const certificate = { source: 's', chainPem: '', keyPem: '', notBefore: 0, notAfter: 1, names };
  world.apply([{ op: 'put', kind: 'domain', object: { id: 'b.example', certificate } }]);
  expect(domainOf(world)?.Status).toBe(status);
});

test('a check that could not run is neither ok nor an error', () => {
  const world = site();
  check(world, { error: 'cannot be checked', isUnknown: true });
  expect([domainOf(world)?.Status, domainOf(world)?.Error]).toEqual(['unchecked', undefined]);
});

test('the routes after a failed one are not ok', () => {
  const world = site();
  world.request('web', { Labels: http({ host, 'a.path': '/a', 'b.path': '/b' }) });
  check(world, { error: 'cannot connect', path: '/a' });
  expect(domainOf(world)?.Routes.map(({ Status }) => Status)).toEqual(['ok', 'error', 'unchecked']);
});

test('a service without replicas is neither ok nor a problem', () => {
  const world = site();
  world.request('web', replicas(0));
  world.run(1_000);
  check(world);
  expect([domainOf(world)?.Status, domainOf(world)?.Error]).toEqual(['stopped', undefined]);
});

test('a task that no node can take is an error at once, and no request waits for it', () => {
  const world = site();
  const task = { Placement: { Constraints: ['node.id==n2'] } };
  world.request('web', { task });
  world.run(20_000);
  world.lose('n2');
  expect(sitesOf(world.store)[0]?.routes[0]?.isHeld).toBe(true);
  world.run(20_000);
  expect(domainOf(world)?.Error).toContain('web has no running task');
  // its container may still answer
  expect(sitesOf(world.store)[0]?.routes[0]?.backends).toHaveLength(1);
  world.node('n2', { spec: { Availability: 'drain' } });
  world.settle();
  expect(domainOf(world)?.Error).toContain('web has no running task');
  expect(sitesOf(world.store)[0]?.routes).toEqual([{ path: '', backends: [], maySleep: false }]);
});

test('the backends of a restricted route are sent apart from those of open ones', () => {
  const world = site();
  world.request('web', { Labels: http({ host, allow: '192.0.2.1' }) });
  expect(sitesOf(world.store)[0]?.routes).toMatchObject([
    { backends: [], guardedBackends: [expect.any(String)] },
  ]);
});

test('only a proxy’s node reports checks, and a domain keeps one for each proxy', () => {
  const world = site();
  const [web] = world.tasks('web');
  expect([check(world, {}, { nodeId: 'n2' }), check(world, {}, web)]).toEqual([0, 0]);
  for (const _ of range(0, 5)) {
    check(world);
    world.report(servingProxies(world.store)[0] as Task, 'failed');
    world.run(10_000);
    serveProxy(world);
  }
  expect(Object.keys(world.store.get('domain', host)?.checks ?? {})).toHaveLength(1);
  const read = (checked: unknown) => checksReportFrom({ taskId: 't', checked });
  const one = { host, digest: 1, error: '\x1b[2J\n'.padEnd(9_999, 'x') };
  expect(read([one])?.checked[0]?.error).toMatch(/^[^\p{Cc}]{200,300}$/u);
  expect(read(Array(limits.siteChecksPerMessage + 1).fill(one))).toBeUndefined();
  expect(read([{ host, digest: 'a' }])).toBeUndefined();
});

const sites = (count: number): Site[] =>
  range(0, count).map((n) => ({
    host: `h${n}`,
    digest: 1,
    routes: [],
    tls: { chainPem: '', keyPem: '' },
  }));

test.each([undefined, 'failed'])(
  'the cost of checks does not grow with 2,000 sites (%s)',
  (error) => {
    const [schedule, all] = [new CheckSchedule(), sites(limits.routesMax)];
    let [now, checks] = [0, 0];
    while (now < 7_200_000) {
      const { sites: due, wakeAt } = schedule.next(all, now);
      expect(due.length).toBeLessThanOrEqual(limits.siteChecksMax);
      schedule.done(
        due.map(({ host }) => ({ host, digest: 1, ...(error && { error }) })),
        now,
      );
      if (now > 3_600_000) checks += due.length;
      now = Math.max(now + 1_000, wakeAt);
    }
    expect(checks / 3_600).toBeLessThan(7);
    expect(checks).toBeGreaterThanOrEqual(5 * all.length);
  },
);

test('a changed site is checked at once, and a failure counts when it is repeated', () => {
  const [schedule, all] = [new CheckSchedule(), sites(2)];
  const failure = [{ host: 'h0', digest: 1, error: 'refused' }];
  expect(schedule.next(all, 0).sites).toEqual(all);
  expect(schedule.confirmed(failure)).toEqual([]);
  schedule.done([...failure, { host: 'h1', digest: 1 }], 0);
  expect(schedule.next(all, 1)).toEqual({ sites: [], wakeAt: 2_000 });
  expect(schedule.confirmed(failure)).toEqual(failure);
  const changed = { ...(all[1] as Site), digest: 2 };
  expect(schedule.next([all[0] as Site, changed], 2).sites).toEqual([changed]);
});
