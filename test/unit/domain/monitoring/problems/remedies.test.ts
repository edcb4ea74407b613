import { expect, test } from '@jest/globals';
import { problems } from '../../../../../domain/monitoring/problems/problems.ts';
import { service, Shop } from '../../releases/world.ts';

const remediesIn = ({ store, world }: Shop): readonly string[] =>
  problems({ view: store }, world.now)
    .filter(({ kind }) => kind === 'update-stopped' || kind === 'release-failed')
    .map(({ name, remedy, stack }) => `${name}: ${remedy} ${stack}`);

test('each stopped update of a failed release advises its rollback, also one that stops later', () => {
  const shop = new Shop();
  shop.deploy([service('api', 'api:1'), service('web', 'web:1')]);
  const { fate } = shop.world;
  shop.world.fate = (task) =>
    task.spec.ContainerSpec.Image === 'web:2' ? { runsMs: 40_000, ends: 'failed' } : fate(task);
  const { failure } = shop.deploy([
    service('api', 'broken:2'),
    service('web', 'web:2', {}, { UpdateConfig: { Monitor: 50e9 } }),
  ]);
  expect(failure?.services.map(({ name }) => name)).toEqual(['shop_api']);
  shop.step(60_000);
  expect(remediesIn(shop).toSorted()).toEqual([
    'Release 2 of shop: release-rollback shop',
    'shop_api: release-rollback shop',
    'shop_web: release-rollback shop',
  ]);
});

test('a stopped update advises the rollback of its release before the leader has recorded the failure', () => {
  const shop = new Shop();
  shop.deploy([service('api', 'api:1'), service('web', 'web:1')]);
  shop.submit([service('api', 'broken:2'), service('web', 'web:2')]);
  shop.world.run(20_000);
  expect(remediesIn(shop)).toEqual(['shop_api: release-rollback shop']);
});

test('an update that is no part of a release advises the rollback of its service', () => {
  const shop = new Shop();
  shop.deploy([service('api', 'api:1')]);
  shop.world.request(shop.service('api').id, { image: 'broken:2' });
  shop.step(20_000);
  expect(remediesIn(shop)).toEqual(['shop_api: service-rollback undefined']);
});

test('a first release that has failed has nothing to return to', () => {
  const shop = new Shop();
  shop.deploy([service('api', 'broken:1')]);
  expect(remediesIn(shop)).toEqual(['Release 1 of shop: undefined shop']);
});
