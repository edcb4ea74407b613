import { expect, test } from '@jest/globals';
import {
  newCopy,
  putHome,
} from '../../../../../../domain/orchestration/volume-placement/copies.ts';
import { service, Shop } from '../../../releases/world.ts';

function db(Source: string, node: string) {
  const ContainerSpec = { Image: 'db:1', Mounts: [{ Type: 'volume', Source, Target: '/data' }] };
  const Placement = { Constraints: [`node.id==${node}`, 'node.platform.os!=windows'] };
  return service('db', '', {}, { TaskTemplate: { ContainerSpec, Placement } });
}

function setHome({ world, store }: Shop, id: string, node: string): void {
  const copy = { ...newCopy(store, node, 'live'), users: ['shop_db.1'], confirmedAt: 1 };
  world.apply([putHome({ id, copies: [copy] })]);
}

/** The rollback's warnings, and then the service's constraints and nodes. */
function rolledBack(shop: Shop) {
  const { id, warnings } = shop.world.send('release.rollback', { id: 'shop' });
  expect(shop.finish(id).outcome).toBe('succeeded');
  const { id: serviceId, spec } = shop.service('db');
  const nodes = [...shop.store.tasksOfService(serviceId)]
    .filter(({ status }) => status.state === 'running')
    .map(({ nodeId }) => nodeId);
  return { warnings, constraints: spec.TaskTemplate.Placement?.Constraints, nodes };
}

test.each([
  ['data', 'data'],
  ['data{{.Task.Slot}}', 'data1'],
])('a removed service returns to the node that its volume %s has moved to', (source, name) => {
  const shop = new Shop();
  setHome(shop, name, 'n1');
  shop.deploy([db(source, 'n1'), service('web', 'web:1')]);
  shop.deploy([service('web', 'web:2')], { prune: true });
  setHome(shop, name, 'n2');
  expect(rolledBack(shop)).toEqual({
    warnings: [
      'shop_db is restored without the constraint node.id==n1, because its data has moved',
    ],
    constraints: ['node.platform.os!=windows'],
    nodes: ['n2'],
  });
});

test('a service that has changed its volume returns to the node of the old one', () => {
  const shop = new Shop();
  setHome(shop, 'old', 'n1');
  setHome(shop, 'new', 'n2');
  shop.deploy([db('old', 'n1')]);
  shop.deploy([db('new', 'n2')]);
  expect(rolledBack(shop)).toEqual({
    warnings: [],
    constraints: ['node.id==n1', 'node.platform.os!=windows'],
    nodes: ['n1'],
  });
});
