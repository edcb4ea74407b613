import { expect, test } from '@jest/globals';
import { replicas } from '../orchestration/planners/world.ts';
import { slowStepOf } from '../../../../domain/releases/slow-step.ts';
import { publish, serve, withProxy } from '../proxy/world.ts';
import { service, Shop } from './world.ts';

test('a deploy says "Updating" only of changed services, jobs and resumed updates', () => {
  const shop = new Shop();
  const job = { Mode: { ReplicatedJob: {} }, UpdateConfig: undefined, RollbackConfig: undefined };
  const stack = (web: string, api: string) => [
    service('db', 'db:1'),
    service('web', web),
    service('api', api),
    service('job', 'job:1', {}, job),
  ];
  shop.deploy(stack('web:1', 'api:1'));
  shop.deploy(stack('web:1', 'broken:2'));
  const result = shop.world.send('release.submit', {
    id: 'shop',
    services: stack('web:2', 'broken:2'),
  });
  expect(JSON.stringify(result).match(/U\w+ service \w+/g)).toEqual([
    'Unchanged service shop_db',
    'Updating service shop_web',
    'Updating service shop_api',
    'Updating service shop_job',
  ]);
});

const hostPort = {
  EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort: 80, PublishMode: 'host' }] },
};
test.each([
  ['a host port', hostPort, {}],
  ['a global host port', { ...hostPort, Mode: { Global: {} } }, {}],
  ['one replica per node', {}, { MaxReplicas: 1 }],
])('start-first with %s and no free node names a remedy that works', (_, more, Placement) => {
  const shop = new Shop();
  const deploy = (Image: string, Order: string) => {
    const TaskTemplate = { ContainerSpec: { Image }, Placement };
    return shop.deploy([
      service(
        'web',
        Image,
        {},
        { ...replicas(2), TaskTemplate, UpdateConfig: { Order, Parallelism: 1 }, ...more },
      ),
    ]);
  };
  deploy('web:1', 'start-first');
  expect(JSON.stringify(deploy('web:2', 'start-first').failure)).toMatch(
    /with start-first, the old task .* stop-first/,
  );
  expect(deploy('web:2', 'stop-first').outcome).toBe('succeeded');
});

test('the order is not blamed for the port of another service', () => {
  const shop = new Shop();
  const other = service('other', 'web:1', {}, { ...replicas(2), ...hostPort });
  shop.deploy([other, service('web', 'web:1')]);
  const web = service('web', 'web:2', {}, { ...hostPort, UpdateConfig: { Order: 'start-first' } });
  expect(JSON.stringify(shop.deploy([other, web]).failure)).toContain('already in use on 2 nodes)');
});

test.each([
  [1, 9_000, true],
  [1, 6_000, false],
  [2, 9_000, false],
])('with %d replicas and a drain of %d ms so far, visitors wait: %s', (count, ms, doWait) => {
  const world = withProxy();
  publish(world, 'web', { host: 'a.example' }, replicas(count));
  world.run(1_000);
  serve(world, 'web');
  world.stopMs = () => 1e9;
  world.request('web', { image: 'web:2' });
  world.run(ms);
  expect(slowStepOf(world.store, world.service('web'), world.now)).toEqual(
    doWait ? expect.stringMatching(/visitors wait.*start-first.*natswarm\.http\.drain/) : undefined,
  );
});

test.each([
  ['pg_isready', 'pg_isready'],
  ['curl -u a:hunter2 http://localhost:80/up?key=hunter2', 'curl http://localhost:80/up …'],
  ['mysqladmin ping -phunter2', 'mysqladmin …'],
  ['PGPASSWORD=hunter2 psql', ' …'],
])('a slow start shows the time left, and the check %j without passwords', (command, shown) => {
  const shop = new Shop();
  const Healthcheck = { Test: ['CMD-SHELL', command], Interval: 5e9, StartPeriod: 300e9 };
  shop.deploy([service('web', 'web:1', { Healthcheck })]);
  const after = (s: number) =>
    slowStepOf(shop.store, shop.service('web'), shop.world.now + s * 1_000);
  expect(after(20)).toBeUndefined();
  shop.holdStarts();
  expect(after(10)).toBeUndefined();
  expect(after(20)).toContain(`check "${shown}" has not passed yet; about 5 min left`);
  expect(after(200)).toContain('about 2 min left');
});
