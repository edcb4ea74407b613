import { expect, test } from '@jest/globals';
import type { Client } from '../../../../domain/model/client.ts';
import { routesOf } from '../../../../domain/proxy/routes.ts';
import { sitesOf } from '../../../../domain/proxy/sites.ts';
import { domainsOf } from '../../../../domain/proxy/status.ts';
import { replicas, specOf, type World } from '../orchestration/planners/world.ts';
import { http, publish, serve, withProxy } from './world.ts';

const host = 'a.example';
const user = `ann:$2y$05$${'a'.repeat(53)}`;
const secret = (world: World, Name: string, text = 'pem') =>
  world.send('secret.create', { spec: { Name, Data: btoa(text) } });

/** Creates or updates a service of the stack that its name begins with. */
function write(world: World, name: string, labels: Record<string, string>, sender?: string): void {
  const Labels = { ...http(labels), 'com.docker.stack.namespace': name.replace(/_.*/, '') };
  const [spec, before] = [specOf(name, { Labels }), world.store.service(name)];
  const body = { spec, id: name, version: before?.meta.version };
  world.send(before ? 'service.update' : 'service.create', body, { newId: () => name, sender });
  world.run(1_000);
}

const ownerOf = (world: World, name: string) =>
  routesOf(world.store)
    .get(name)
    ?.find(({ takenBy }) => takenBy === undefined)?.service.spec.Name;

test.each([
  ['s_a', 's_b'],
  ['s_b', 's_a'],
])('a stack swaps two domains when %s is written before %s', (first, second) => {
  const world = withProxy();
  const wanted: Record<string, string> = { s_a: 'b.example', s_b: 'a.example' };
  write(world, 's_a', { host: 'a.example' });
  write(world, 's_b', { host: 'b.example' });
  write(world, first, { host: wanted[first] ?? '' });
  expect(ownerOf(world, wanted[first] ?? '')).toBe(second);
  write(world, second, { host: wanted[second] ?? '' });
  expect([ownerOf(world, 'a.example'), ownerOf(world, 'b.example')]).toEqual(['s_b', 's_a']);
  expect(() => write(world, 'other_a', { host })).toThrow('already in use by service s_b');
  write(world, first, { host: 'c.example' });
  expect(world.service(first).lateClaims).toEqual([]);
});

function withClient(...Allow: string[]): World {
  const world = withProxy();
  const object = { id: 'c', spec: { Name: 'CI', Allow } } as unknown as Client;
  world.apply([{ op: 'put', kind: 'client', object }]);
  secret(world, 'tls');
  write(world, 'shop_web', { host });
  write(world, 'blog_web', { host, path: '/blog' });
  return world;
}

test.each(['stack:blog', 'service:blog_web'])(
  'a client with %s keeps to its own routes',
  (right) => {
    const world = withClient(right);
    const asClient = (labels: Record<string, string>) => () =>
      write(world, 'blog_web', { host, path: '/blog', ...labels }, 'client CI');
    expect(asClient({ path: '/login' })).toThrow('may not claim a.example/login');
    expect(asClient({ 'x.path': '/blogger' })).toThrow('may not claim');
    expect(asClient({ host: 'b.example', path: '/x', 'redirect-from': host })).toThrow(
      'may not claim',
    );
    expect(asClient({ certificate: 'tls' })).toThrow('may not change the certificate of a.example');
    const der = btoa(`\x82\x09A.example\x82\x09b.example`);
    secret(world, 'both', `-----BEGIN CERTIFICATE-----\n${der}\n-----END CERTIFICATE-----`);
    expect(asClient({ 'x.host': 'b.example', 'x.certificate': 'both' })).toThrow(
      'also names a.example',
    );
    asClient({ port: '81', 'x.path': '/blog/feed' })();
    asClient({ 'x.host': 'b.example', 'x.certificate': 'tls' })();
    expect(ownerOf(world, 'b.example')).toBe('blog_web');
  },
);

test.each([['services'], ['stack:blog', 'stack:shop']])(
  'a client with %s may share a domain',
  (...rights) => {
    const world = withClient(...rights);
    write(world, 'blog_web', { host, path: '/login', certificate: 'tls' }, 'client CI');
    expect(domainsOf(world.store, 0)).toMatchObject([{ Secret: 'tls' }]);
  },
);

test('a route refuses all requests while its users are missing or invalid', () => {
  const world = withProxy();
  const routeOf = () => sitesOf(world.store)[0]?.routes[0];
  expect(() => publish(world, 'web', { host, auth: 'users' })).toThrow('secret users not found');
  const { id } = secret(world, 'users', `\xef\xbb\xbf# staff\r\n${user}\r\n\r\n`);
  publish(world, 'web', { host, auth: 'users' }, replicas(1));
  world.run(1_000);
  serve(world, 'web');
  expect(routeOf()).toMatchObject({
    users: [user],
    backends: [],
    guardedBackends: [expect.any(String)],
  });
  const closed = { path: '', backends: [], maySleep: false, users: [] };
  world.send('secret.remove', { id });
  expect(routeOf()).toEqual(closed);
  const costly = user.replace('$05$', '$31$');
  for (const text of ['ann:hunter2', `{{.}}${user}`, '#', costly, `${user}\n`.repeat(101)]) {
    const made = secret(world, 'users', text);
    expect(routeOf()).toEqual(closed);
    const error = domainsOf(world.store, 0)[0]?.Routes[0]?.Error;
    expect(error).toMatch(/refuses all requests: (line 1 of )?secret users/);
    expect(error).not.toContain('hunter2');
    world.send('secret.remove', { id: made.id });
  }
});

test('Traefik’s labels get a warning', () => {
  const world = withProxy();
  const Labels = { ...http({ host }), 'traefik.http.middlewares.x.ipAllowList.sourceRange': '::1' };
  expect(publish(world, 'web', {}, { Labels })).toMatchObject({
    warnings: [expect.stringContaining('natswarm.http.allow for ipallowlist')],
  });
});
