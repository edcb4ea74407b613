import { expect, test } from '@jest/globals';
import { problems } from '../../../../domain/monitoring/problems/problems.ts';
import { serviceStandings } from '../../../../domain/releases/standing.ts';
import { service, Shop } from './world.ts';

test.each([
  ['crashing:1', 'service-short'],
  ['job:1', 'service-exited'],
])('a service of %s that has exited for good is listed once, as %s', (Image, expected) => {
  const shop = new Shop();
  const TaskTemplate = { ContainerSpec: { Image }, RestartPolicy: { Condition: 'none' } };
  shop.deploy([service('web', Image, {}, { TaskTemplate })]);
  shop.step(600_000);
  const own = problems({ view: shop.store }, shop.world.now).filter(
    ({ name }) => name === 'shop_web',
  );
  expect(own.map(({ kind }) => kind)).toEqual([expected]);
});

test('the progress of a release explains a slow step', () => {
  const shop = new Shop();
  const release = shop.deploy([service('web', 'web:1', { Healthcheck: { Test: ['CMD', 'ok'] } })]);
  shop.holdStarts();
  const [web] = serviceStandings(shop.store, release, shop.world.now + 20_000);
  expect(web?.text).toContain('the health check "ok" has not passed yet');
});
