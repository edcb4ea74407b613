import { expect, test } from '@jest/globals';
import { nodesSilent, nodeStops } from '../../../../domain/orchestration/sessions/node-status.ts';
import {
  stoppedNodeProbed,
  taskProbes,
} from '../../../../domain/orchestration/sessions/stopped-node.ts';
import { limits } from '../../../../domain/common/limits.ts';
import type { Node } from '../../../../domain/model/objects.ts';
import { affectsSites, sitesOf } from '../../../../domain/proxy/sites.ts';
import { RemovedSites, SiteLog } from '../../../../domain/proxy/site-log.ts';
import { domainsOf } from '../../../../domain/proxy/status.ts';
import { checkHttpLabels, httpRoutesOf } from '../../../../domain/spec/labels/http.ts';
import { proxyServiceOf } from '../../../../domain/store/lookups.ts';
import { range } from '../../../support/tier.ts';
import { clusterOf, replicas, type World } from '../orchestration/planners/world.ts';
import { http, publish, serve, withProxy } from './world.ts';

const host = 'a.example';
const networksOf = (world: World, id: string) =>
  world
    .service(id)
    .spec.TaskTemplate.Networks?.map(({ Target }) => world.store.get('network', Target)?.spec.Name);
const ports = (world: World) =>
  sitesOf(world.store)[0]?.routes[0]?.backends.map((backend) => backend.split(':')[1]);

test.each<Record<string, string>>([
  ...[
    '',
    'a`) || Host(`b',
    '{{ env "X" }}',
    '*.example',
    'https://a.example',
    'a.example:80',
    '192.0.2.1',
    '-a.example',
    'a..example',
    'ü.example',
    'a'.repeat(64),
    range(0, 101)
      .map((n) => `h${n}`)
      .join(),
  ].map((wrong) => ({ host: wrong })),
  ...['api', '/a`)', '/{{.}}', '/a/../b', '//', '/a b', '/a\n/b', '/a%2f', '/a'.repeat(101)].map(
    (path) => ({ path }),
  ),
  ...['', '0', '65536', '80@b', '8e1'].map((port) => ({ port })),
  { certificate: '../key' },
  { auth: '{{.}}' },
  ...[
    '',
    'a.example',
    '10.0.0.0/33',
    '10.0.0.1`)',
    'fe80::1%{{.}}',
    '10.0.0.1,'.repeat(100) + '::1',
  ].map((allow) => ({ allow })),
  { 'redirect-from': 'a.example/${1}' },
  ...['yes', '-1d', '1000d'].map((hsts) => ({ hsts })),
  ...['compress', 'strip-prefix', 'sticky', 'scheme', 'expose'].map((name) => ({
    [name]: '{{.}}',
  })),
  { 'admin.path': '/`' },
])('labels cannot inject rules or templates: %j', (wrong) => {
  const labels = http({ host, ...wrong });
  expect(() => checkHttpLabels(labels)).toThrow(`natswarm.http.${Object.keys(wrong).join()}`);
  expect(httpRoutesOf(labels)).toBeUndefined();
});

test('a named route inherits restrictions unless it lifts them', () => {
  const labels = http({
    host,
    port: '81',
    allow: '192.0.2.7, 2001:db8::/32',
    auth: 'users',
    'redirect-from': 'www.example',
    'api.path': '/api',
    'hook.path': '/hook',
    'hook.allow': 'all',
    'hook.auth': 'none',
  });
  const allow = ['192.0.2.7/32', '2001:db8::/32'];
  expect(
    checkHttpLabels(labels)?.map((one) => [
      one.hosts[0] + one.path,
      one.port,
      one.auth,
      one.options,
    ]),
  ).toEqual([
    [host, 81, 'users', { allow }],
    ['www.example', 81, undefined, { redirectTo: host }],
    [`${host}/api`, 81, 'users', { allow }],
    [`${host}/hook`, 81, undefined, {}],
  ]);
  expect(() => checkHttpLabels(http({ host, 'api.port': '81' }))).toThrow(
    'two routes for a.example',
  );
  const many = Object.fromEntries(range(0, 20).map((n) => [`r${n}.path`, `/${n}`]));
  expect(() => checkHttpLabels(http({ host, ...many }))).toThrow('at most 20 routes');
  expect(() => publish(withProxy(), 'web', { host, 'api.alow': '::1' })).toThrow(
    'natswarm.http.api.allow',
  );
});

test('a route has one owner, however it is spelled, also in a rollback', () => {
  const world = withProxy();
  publish(world, 'one', { host, path: '/api' });
  expect(() => publish(world, 'two', { host: 'b.example, A.Example.', path: '/api/' })).toThrow(
    'route a.example/api is already in use by service one',
  );
  world.request('one', { Labels: http({ host }) });
  publish(world, 'two', { host, path: '/api', port: '81' }, replicas(1));
  expect(() => world.request('one', {}, 'previous')).toThrow('in use by service two');
  world.run(1_000);
  serve(world, 'two');
  world.rollback('one');
  expect(ports(world)).toEqual(['81']);
  expect(domainsOf(world.store, 0)[0]?.Error).toContain('one gets no requests');
});

test('the number of routes is bounded', () => {
  const world = withProxy();
  for (const n of range(0, limits.routesMax, 100))
    publish(world, `s${n}`, {
      host: range(n, n + 100)
        .map((i) => `h${i}`)
        .join(),
    });
  expect(() => publish(world, 'more', { host })).toThrow('at most 2000 routes');
});

test.each([
  [{}, 'natswarm-proxy'],
  [{ Options: { encrypted: '' } }, 'natswarm-proxy-private'],
  [{ Internal: true }, 'natswarm-proxy-private'],
])('a service on a network with %j joins %s as long as it has a route', (options, name) => {
  const world = withProxy();
  const proxy = proxyServiceOf(world.store);
  world.send('network.create', { spec: { Name: 'back', Driver: 'overlay', ...options } });
  publish(world, 'web', { host }, { task: { Networks: [{ Target: 'back' }] } });
  world.request('web', {});
  expect(networksOf(world, 'web')).toEqual(['back', name]);
  world.request('web', { Labels: {} });
  expect(networksOf(world, 'web')).toEqual(['back']);
  expect(proxyServiceOf(world.store)).toBe(proxy);
});

test('backends are the serving tasks on live nodes, each at the port of its release', () => {
  const world = withProxy();
  publish(world, 'web', { host }, replicas(2));
  world.run(1_000);
  expect(sitesOf(world.store)[0]?.routes).toMatchObject([{ isHeld: true, tasks: [] }]);
  serve(world, 'web');
  world.request('web', { Labels: http({ host, port: '81' }) });
  expect(ports(world)).toEqual(['81', '81']);
  world.request('web', { Labels: http({ host, port: '82' }), image: 'other' });
  world.lose('n2');
  expect(ports(world)).toEqual(['81']);
});

test('enabling again keeps the settings and the tasks; disabling keeps the routes', () => {
  expect(() => clusterOf(1).send('proxy.enable', {})).toThrow('set --email');
  const world = withProxy();
  const proxy = proxyServiceOf(world.store);
  for (const wrong of [
    { directory: 'http://ca.example' },
    { email: 'a@b,c@d' },
    { roots: 'text' },
    { image: 'A B' },
    { constraints: [1] },
  ])
    expect(() => world.send('proxy.enable', wrong)).toThrow(/must|valid/);
  world.send('proxy.enable', { email: 'new@example.org' });
  expect(proxyServiceOf(world.store)).toBe(proxy);
  world.send('proxy.disable', {});
  expect(publish(world, 'web', { host })).toMatchObject({
    warnings: [expect.stringContaining('not enabled')],
  });
  world.send('proxy.enable', {});
  expect(domainsOf(world.store, 0)).toMatchObject([{ ID: host, Pending: true }]);
});

test('proxies get sites in bounded pages, and afterwards only changes', () => {
  const log = new SiteLog();
  const tls = { chainPem: 'x'.repeat(limits.sitePageBytes / 2), keyPem: '' };
  const sites = ['a', 'b', 'c'].map((name) => ({ host: name, tls, routes: [] }));
  log.update(sites);
  expect(log.pageAfter(0)).toEqual({ version: 3, changed: sites.slice(0, 2) });
  expect(log.pageAfter(3)).toEqual({ version: 4, changed: sites.slice(2), hosts: ['a', 'b', 'c'] });
  log.update(sites);
  expect(log.pageAfter(4)).toBeUndefined();
  log.update(sites.slice(1));
  expect(log.pageAfter(4)).toEqual({ version: 5, changed: [], hosts: ['b', 'c'] });
});

test('a proxy keeps a removed site’s routes briefly, and its certificate for a minute', () => {
  const removed = new RemovedSites();
  const site = {
    host,
    tls: { chainPem: '', keyPem: '' },
    routes: [{ path: '', backends: [], maySleep: false }],
  };
  removed.note([site, { ...site, host: 'kept' }], new Set(['kept']), 0);
  expect([0, 2_000, 60_000].map((now) => removed.at(now))).toEqual([
    [site],
    [{ ...site, routes: [] }],
    [],
  ]);
  removed.note(
    range(0, 5_000).map((n) => ({ ...site, host: `h${n}` })),
    new Set(),
    0,
  );
  expect(removed.at(0)).toHaveLength(limits.routesMax);
});

test('the tasks of a stopped daemon stay backends until its host is lost', () => {
  const world = withProxy();
  publish(world, 'web', { host }, { Mode: { Replicated: { Replicas: 2 } } });
  world.run(1_000);
  serve(world, 'web');
  const { nodeId = '' } = world.tasks('web')[0] ?? {};
  const before = ports(world);
  expect(before).toContain('80');
  world.apply(nodeStops(world.store, nodeId, world.now));
  world.apply(nodesSilent(world.store, [nodeId], world.now, () => false));
  const stopped = world.store.node(nodeId) as Node;
  expect([stopped.status.state, ports(world)]).toEqual(['down', before]);
  world.apply(stoppedNodeProbed(world.store, stopped, false, world.now));
  expect(ports(world)?.length).toBeLessThan(before?.length ?? 0);
  const after = world.store.node(nodeId);
  expect(affectsSites({ kind: 'node', id: nodeId, before: stopped, after })).toBe(true);
  world.apply(stoppedNodeProbed(world.store, stopped, true, world.now));
  expect(ports(world)).toEqual(before);
});

test('the proxy probes a bounded number of a stopped node’s tasks that have other replicas', () => {
  const world = withProxy();
  const onSecond = { Placement: { Constraints: ['node.id==n2'] } };
  publish(world, 'single', { host }, { task: onSecond });
  const names = range(0, 6).map((n) => `web${n}`);
  for (const name of names)
    publish(world, name, { host: `${name}.example` }, { Mode: { Global: {} } });
  world.run(1_000);
  const proxy = proxyServiceOf(world.store)?.id ?? '';
  for (const name of [proxy, 'single', ...names]) serve(world, name);
  world.apply(nodeStops(world.store, 'n2', world.now));
  world.apply(nodesSilent(world.store, ['n2'], world.now, () => false));
  const addressOf = (name: string): string | undefined =>
    world.tasks(name).find(({ nodeId }) => nodeId === 'n2')?.addresses?.[0]?.address;
  const probes = taskProbes(world.store, world.store.node('n2') as Node);
  expect(probes.map(({ from, url }) => [from.serviceId, url])).toEqual(
    names
      .slice(0, limits.stoppedTaskProbesMax)
      .map((name) => [proxy, `http://${addressOf(name)}:9/`]),
  );
});

test('the proxy takes labels for its published ports, and no others', () => {
  const world = withProxy();
  const enable = (label: string): unknown => world.send('proxy.enable', { publishLabels: [label] });
  enable('natswarm.publish.take-over=true');
  expect(proxyServiceOf(world.store)?.spec.Labels).toEqual({
    'natswarm.publish.prefer-local': 'true',
    'natswarm.publish.take-over': 'true',
  });
  for (const wrong of [
    'natswarm.http.host=a.example',
    '__proto__=x',
    'natswarm.publish.bind',
    'natswarm.publish.bnid=eth1',
    'natswarm.publish.bind=a"b',
  ])
    expect(() => enable(wrong)).toThrow('label');
});
