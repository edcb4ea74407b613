import { expect, test } from '@jest/globals';
import type { Service, Task } from '../../../../domain/model/objects.ts';
import { probesOf } from '../../../../domain/proxy/responses.ts';
import { checkHttpLabels } from '../../../../domain/spec/labels/http.ts';
import { probeUrlIn } from '../../../../domain/spec/probe-url.ts';
import { replicas } from '../orchestration/planners/world.ts';
import { http, listen, publish, withProxy } from './world.ts';

const host = 'a.example';
const pathOf = (path: string): string | undefined =>
  checkHttpLabels(http({ host, path }))?.[0]?.path;

test.each([
  ['/@user', '/@user'],
  ['/%40user/', '/@user'],
  ['/caf%C3%A9', '/café'],
  ['/café', '/café'],
  ['/My%20Files/c++', '/My Files/c++'],
  ['/v1/things:batch', '/v1/things:batch'],
])('the path %s is the route %s', (text, path) => {
  expect(pathOf(text)).toBe(path);
});

test.each([
  '/a`)||Host(`b',
  '/%60',
  '/%7B%7B.x%7D%7D',
  '/a%22',
  '/a%5Cb',
  '/a%2Fb',
  '/a%0Ab',
  '/%2e%2e/a',
  '/a;b',
  '/a?b',
  '/a b',
  '/%25',
  '/%C3',
  '/%E2%80%AE',
  `/${'é'.repeat(34)}`,
])('the path %s is refused, because it could change a rule or never match', (path) => {
  expect(() => pathOf(path)).toThrow('natswarm.http.path must be a path prefix');
});

test('two spellings of a path are one route', () => {
  const world = withProxy();
  publish(world, 'one', { host, path: '/café' });
  expect(() => publish(world, 'two', { host, path: '/caf%c3%a9' })).toThrow('already in use');
});

test.each([
  [{ probe: '/health?full=1&to=a@b' }, '/health?full=1&to=a@b'],
  [{ probe: '/café' }, '/caf%C3%A9'],
  [{ probe: '//other.example/' }, '//other.example/'],
  [{ path: '/caf%C3%A9' }, '/caf%C3%A9'],
  [{ path: '/@user' }, '/@user'],
])('with %j, the probe requests %s from the task', (labels, path) => {
  const world = withProxy();
  publish(world, 'web', { host, ...labels }, replicas(1));
  world.run(1_000);
  const task = (): Task => world.tasks('web')[0] as Task;
  listen(world, task(), { open: [80] });
  expect(probesOf(world.store.service('web') as Service, task())).toMatchObject([{ path }]);
  expect(new URL(probeUrlIn(`http://10.0.0.2:80${path}`)?.url ?? '').host).toBe('10.0.0.2');
});
